# The token

# Removes the white space around $token, such as the newline that `echo` has added to a secret, and checks the rest.
validate_token() {
  token=${token#"${token%%[![:space:]]*}"}
  token=${token%"${token##*[![:space:]]}"}
  case $token in *[![:graph:]]* | *[\"\\]*) fail "$1 has a space, a quotation mark or a backslash, which no token has" ;; esac
}

# Sets $token; empty when there is none.
find_token() {
  token=${LARDER_TOKEN:-}
  validate_token LARDER_TOKEN
  if [ -z "$token" ] && [ -n "$TAKES_TOKEN" ] && [ -n "$is_job" ]; then exchange_id_token; fi
  if [ -z "$token" ] && [ -z "$is_job" ]; then reuse_token; fi
  if [ -z "$token" ] && [ -n "$TAKES_TOKEN" ] && [ -z "$is_job" ]; then prompt_for_token; fi
  if [ -z "$token$NEEDS_TOKEN" ] && [ -n "$TAKES_TOKEN" ]; then
    say "note: without a token, the company's private providers and modules cannot be installed. Run the set-up with LARDER_TOKEN for them."
  fi
  [ -n "$token" ] || return 0

  ask /admin/whoami
  [ "$status" = 200 ] || fail "the mirror refuses the token: $(reason). Nothing was changed."
  contains "$answer" '"isAdmin":true' || return 0
  if [ -n "$TAKES_TOKEN" ]; then
    say "warning: this is an operator's token, and it is kept in plain files. Prefer one that only reads."
  else
    say "note: LARDER_TOKEN is an operator's token. It is not written, because this mirror needs none."
    token=
  fi
}

# Takes the token of an earlier run, if that was for this mirror and the token is still valid.
reuse_token() {
  [ -f "$directory/token" ] && [ "$(cat "$directory/url")" = "$URL" ] || return 0
  token=$(cat "$directory/token")
  ask /admin/whoami
  case $status in 401 | 403) say "The token of the last set-up is no longer valid: $(reason)"; token= ;; esac
}

prompt_for_token() {
  [ -t 2 ] && terminal=$(stty -g 2>/dev/null </dev/tty) || return 0
  otherwise=${HAS_LOGIN:+ (or nothing, to sign in with the CLI)}
  [ -n "$NEEDS_TOKEN" ] || otherwise=' (or nothing, if you use no private providers or modules)'
  printf 'Your token for %s%s: ' "$URL" "$otherwise" >&2
  stty -echo </dev/tty
  read -r token </dev/tty || :
  stty "$terminal" </dev/tty
  say ''
  validate_token 'what you typed'
}

# An OIDC token may last for five minutes only, so the mirror gives one for the length of a job in exchange.
exchange_id_token() {
  token=${LARDER_ID_TOKEN:-}
  if [ -z "$token" ] && [ -n "${ACTIONS_ID_TOKEN_REQUEST_URL:-}" ]; then
    answer=$(printf 'header = "Authorization: Bearer %s"\n' "${ACTIONS_ID_TOKEN_REQUEST_TOKEN:-}" |
      curl -q -fsS --globoff --max-time 30 --retry 2 --config - --get \
        --data-urlencode "audience=${LARDER_AUDIENCE:-$URL}" "$ACTIONS_ID_TOKEN_REQUEST_URL") ||
      fail 'GitHub gave the job no OIDC token'
    token=$(field value)
  fi
  if [ -z "$token" ] && [ -n "$is_github" ] && [ -n "$NEEDS_TOKEN" ]; then
    fail 'this mirror needs a token. Give the job "permissions: id-token: write", or a token in LARDER_TOKEN (with the Action, in its input "token").'
  fi
  [ -n "$token" ] || return 0
  validate_token 'the OIDC token'
  ask /setup/token --data ''
  # GitLab's template always sends an OIDC token, and a job that uses no private providers or modules needs none.
  if [ "$status" = 401 ] && [ -z "$NEEDS_TOKEN" ]; then
    say "warning: the mirror refuses the job's OIDC token: $(reason)"
    token=
    return
  fi
  [ "$status" = 200 ] || fail "the mirror refuses the job's OIDC token: $(reason)"
  token=$(field token)
}
