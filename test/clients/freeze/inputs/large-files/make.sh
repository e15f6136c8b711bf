#!/bin/sh
# Run in an empty directory.
set -e
mkdir list json total
{ printf 'locals {\n  a = ['; yes 1, | head -n 480000 | tr -d '\n'; printf ']\n}\n'; } > list/main.tf
{ printf '{"resource":{"null_resource":{'; seq -f '"a%g":{},' 120000; echo '"z":{}}}}'; } > json/cdk.tf.json
for i in $(seq 80); do yes '# comment' | head -n 50000 > total/f$i.tf; done
