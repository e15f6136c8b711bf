#!/bin/sh
# Starts podman for the tests; engine.ts runs this in new namespaces.
# Usage: engine.sh DIRECTORY CONTROL_GROUP
set -eu

# Images, containers and their state stay in the directory, apart from those of this machine.
for path in /var/lib/containers /run/containers /run/libpod /run/netns /run/runc; do
  mkdir -p "$path" "$1$path"
  mount --bind "$1$path" "$path"
done
mount --bind "$2" /sys/fs/cgroup
cp /etc/hosts "$1/hosts"
mount --bind "$1/hosts" /etc/hosts
ip link set lo up

# This shell remains the first process, which collects the processes that end.
podman system service --time 0 "unix://$1/podman.sock" &
wait $!
