# Messages, quoting and requests

# Names of files and the output of clients stay text: no control characters, and no commands for a CI system's log.
say() {
  case $* in *[[:cntrl:]]* | *::* | *'##'*) ;; *) printf '%s\n' "$*" >&2; return ;; esac
  printf '%s\n' "$*" | tr -d '\000-\010\013-\037\177' | sed 's/^\([[:space:]]*:\):/\1 :/; s/##\([a-z]*\[\)/# #\1/g' >&2
}
fail() { say "error: $*"; exit 1; }
problem() { say "problem: $*"; problems=$((problems + 1)); }
# Reports only the first problem of each cause. Arguments: a name for the cause, and the message.
problem_of() { is_listed "$causes" "$1" || { causes=$causes$NEWLINE$1; problem "$2"; }; }
has() { command -v "$1" >/dev/null 2>&1; }
contains() { case $1 in *"$2"*) return 0 ;; esac; return 1; }
is_listed() { contains "$NEWLINE$1$NEWLINE" "$NEWLINE$2$NEWLINE"; }
indent() { printf '%s\n' "$1" | sed '/^[[:space:]]*$/d; s/^/    /'; }

# Most texts need no escape. Starting sed for each of them would be much of the script's time.
quote_for_sh() { case $1 in *\'*) set -- "$(printf '%s\n' "$1" | sed "s/'/'\\\\''/g")" ;; esac; printf "'%s'" "$1"; }
quote_for_git() { case $1 in *\\* | *\"*) set -- "$(printf '%s\n' "$1" | sed 's/[\\"]/\\&/g')" ;; esac; printf '"%s"' "$1"; }
quote_for_hcl() { case $1 in *\$*) quote_for_git "$1" | sed 's/\$/\\u0024/g' ;; *) quote_for_git "$1" ;; esac; }

# Sets $content to a file's text, with the newlines at its end.
read_file() {
  content=$(cat "$1" && echo .) || fail "cannot read $1"
  content=${content%.}
}

# Runs curl with the mirror's CA, and with $token. The token goes through a pipe, so no process list shows it.
request() {
  if [ -n "$ca_file" ]; then set -- --cacert "$ca_file" "$@"; fi
  { [ -z "$token" ] || printf 'header = "Authorization: Bearer %s"\n' "$token"; } |
    curl -q -sS --globoff --proto =https,http --connect-timeout 15 --max-time 60 --config - "$@"
}

# Each run of curl spends most of its time on loading the system's CAs. This gives curl a file with one CA instead, if that
# is enough to reach the mirror: the mirror's own CA, or else the system's first one. On Debian, Ubuntu and Alpine any CA
# will do, because curl then looks the right one up in its default directory.
use_single_ca() {
  [ -z "${CURL_CA_BUNDLE:-}" ] || [ -n "$AUTHORITY" ] || return 0
  [ -n "$AUTHORITY" ] || sed '/^-----END/q' "$(find_system_bundle)" >"$scratch/ca.pem" 2>/dev/null || return 0
  if request --cacert "$scratch/ca.pem" --max-time 2 "$URL/healthz" >/dev/null 2>&1; then ca_file=$scratch/ca.pem; fi
}

# Sets $status and $answer. The first argument is a path of the mirror, the others are for curl.
ask() {
  asked=$URL$1
  shift
  status=$(request -o "$scratch/answer" -w '%{http_code}' "$@" "$asked") || fail "cannot reach $asked"
  answer=$(cat "$scratch/answer")
}

# Prints a string of the JSON object in $answer, or the first item of a list.
field() { printf '%s\n' "$answer" | sed -nE 's/.*"'"$1"'": *\[? *"(([^"\\]|\\.)*)".*/\1/p'; }
reason() { printf '%s %s' "$status" "$(field errors)" && field hint | sed 's/^/; /'; }
