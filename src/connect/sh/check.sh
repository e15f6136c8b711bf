# The check

LOCAL_PROVIDERS_HELP="See $URL/#/manual/docs/clients?section=providers-that-you-keep-elsewhere"

# Ends the check when the mirror is down, because every client would fail for that one reason.
check_mirror() {
  if status=$(request -o "$scratch/answer" -w '%{http_code}' "$URL/healthz" 2>"$scratch/error"); then
    case $status in 5??) failure="status $status" ;; *) return 0 ;; esac
  else
    failure=$(sed -n 1p "$scratch/error")
  fi
  way_out=
  if [ -f "$directory/changes" ]; then way_out=", or disconnect this machine: sh $(quote_for_sh "$directory/setup.sh") --undo"; fi
  fail "the mirror at $URL does not answer ($failure). Start it$way_out"
}

# Reports a variable that lacks the value of the set-up. In a shell that has not read the variables, all are one problem.
# Arguments: a name for the cause, and the message.
variable_problem() {
  if [ "${LARDER_SETUP:-}" = "$directory" ]; then problem_of "$1" "$2 Run this last: . $env_file"
  elif [ -f "$directory/env" ]; then problem_of setup "$2 This shell has not read the variables of the set-up. Open a new shell, or run: . $env_file"
  else problem_of setup "$2 Run the set-up, and open a new shell after it."; fi
}

# Fails unless the variables with some prefixes are as the set-up has set them. Arguments: their client, and the prefixes.
check_variables() {
  client=$1 changed=''
  shift
  for variable in $VARIABLES; do
    for prefix; do
      case $variable in "$prefix"*) is_listed "$(env)" "$variable" || changed=$changed${changed:+, }${variable%%=*} ;; esac
    done
  done
  [ -n "$changed" ] || return 0
  variable_problem "$client" "$client may go past the mirror, because these variables are not as the set-up sets them: $changed."
  return 1
}

# Names what makes Terragrunt ask a registry itself. It then sends the token that the CLIs have for that registry.
check_terragrunt_bypasses() {
  consequence=${NEEDS_TOKEN:-$token}
  consequence=${consequence:+, and sends it your token for the mirror}
  file=$(find_cli_file terragrunt network_mirror)
  file=${file:-$(find_cli_file terragrunt filesystem_mirror)}
  text="with its provider cache and the provider_installation block in $file, Terragrunt asks the public registry for modules$consequence. Remove that block, unless some of your providers need it. $LOCAL_PROVIDERS_HELP"
  case ${file:+found}:${TG_PROVIDER_CACHE:-${TERRAGRUNT_PROVIDER_CACHE:-0}} in
    :*) ;;
    *:0 | *:[Ff]*) if has terragrunt; then say "warning: do not set TG_PROVIDER_CACHE: $text"; fi ;;
    *) problem "TG_PROVIDER_CACHE is set: $text" ;;
  esac

  case $PWD in / | "$HOME") return 0 ;; esac # too large to search, and no project
  if ! has find; then say 'not checked: the sources of Terragrunt units, because find is not installed'; return; fi
  for line in $(find . -name '.?*' -prune -o -name node_modules -prune -o -type f \( -name '*.hcl' -o -name '*.hcl.json' \) \
    -exec grep -n '^[^#]*"tfr://[^/]' /dev/null {} + 2>/dev/null || :); do
    host=${line#*\"tfr://}
    host=$(printf '%s' "${host%%/*}" | tr '[:upper:]' '[:lower:]')
    if ! is_listed "$REGISTRIES" "$host" || is_listed "$MIRROR_ALIASES" "$host"; then continue; fi
    problem "$(printf '%s' "$line" | cut -d: -f1,2): for tfr://$host/, Terragrunt asks that registry itself$consequence. Write tfr:/// instead."
  done
}

check_terragrunt() {
  has terragrunt || return 0
  if ! is_listed "$MIRROR_HOSTS$NEWLINE$MIRROR_ALIASES" "${TG_TF_DEFAULT_REGISTRY_HOST:-none}"; then
    variable_problem terragrunt "TG_TF_DEFAULT_REGISTRY_HOST is not the mirror, so for tfr:/// Terragrunt asks another registry$consequence."
  elif contains "${URL#*://}" /; then
    root=https://$TG_TF_DEFAULT_REGISTRY_HOST/.well-known/terraform.json
    contains "$(request -f "$root" 2>/dev/null || :)" "$URL/registry/" ||
      say "warning: tfr:/// sources fail until an operator leads $root to the mirror"
  fi
  if [ -n "${TG_TF_REGISTRY_TOKEN:-}" ]; then say 'warning: Terragrunt sends TG_TF_REGISTRY_TOKEN to any registry that a source names'; fi
}

check_tenv() {
  has tenv || return 0
  check_variables tenv TFENV_ TOFUENV_ TG_REMOTE TG_INSTALL_ TG_LIST_ || return 0
  if [ -f "$directory/token" ] && [ "${TFENV_REMOTE_PASSWORD:-}" != "$(cat "$directory/token")" ]; then
    variable_problem tenv 'tenv has no password for the mirror, because TFENV_REMOTE_PASSWORD is not the token of the set-up.'
  fi
}

check_mise() {
  has mise && sets_variable MISE_URL_REPLACEMENTS && check_variables mise MISE_ || return 0
  file=${MISE_GLOBAL_CONFIG_FILE:-${XDG_CONFIG_HOME:-$HOME/.config}/mise/config.toml}
  if grep -qs '^[^#]*url_replacements' "$file"; then say "warning: MISE_URL_REPLACEMENTS overrides the url_replacements in $file"; fi
  asks_mise=yes
}

ask_mise() {
  own=$scratch/check/mise
  run_client env "MISE_CACHE_DIR=$own/cache" "MISE_DATA_DIR=$own/data" "MISE_STATE_DIR=$own/state" \
    mise ls-remote "github:$CHECK_NAMESPACE/n1"
  judge 1 "mise's request for versions" '' ''
}

# Runs a client in the directory $place, and sets $output and $exit_code. The shims of tenv and mise install nothing.
run_client() {
  if has timeout; then set -- timeout 90 "$@"; fi
  exit_code=0
  output=$(cd "$place" && unset TF_LOG TF_LOG_PATH && TENV_AUTO_INSTALL=false MISE_NOT_FOUND_AUTO_INSTALL=false \
    TF_DATA_DIR=$place/data CHECKPOINT_DISABLE=1 GIT_TERMINAL_PROMPT=0 "$@" 2>&1 </dev/null) || exit_code=$?
}

# Fails, and says so, if a client cannot even print its version. A version manager's shim without a version is such a client.
can_run() (
  unset TF_CLI_ARGS
  run_client "$1" version
  [ $exit_code != 0 ] || exit 0
  remark "not checked: $1 is on PATH, but does not run outside a project. It says:$NEWLINE$(indent "$output" | tail -n 3)"
  exit 1
)

# The mirror answers a request for $CHECK_NAMESPACE/nNUMBER with a version that nobody else has: 1.MARK.NUMBER, or
# 0.MARK.NUMBER when it does not accept the token. Arguments: the number, the client's request in words, the host, a hint.
judge() {
  if has_mark "1.$CHECK_MARK.$1"; then
    confirmed=$((confirmed + 1))
    say "ok: $2 reached the mirror"
  elif ! has_mark "0.$CHECK_MARK.$1"; then
    report_unreached "$2" "$4"
  elif is_listed "$REGISTRIES" "$3" && ! is_listed "$TOKEN_REGISTRIES" "$3"; then
    remark "warning: $2 reached the mirror without a valid token. $3 needs its own: log in there."
  elif [ -n "$3" ] && contains "$NEWLINE$(env)" "$NEWLINE$(print_token_variable "$3")="; then
    problem_of "token of $3" "$2 reached the mirror without a valid token. $(print_token_variable "$3") is set, and overrides all files."
  else
    without_token=$without_token$2$NEWLINE
  fi
}

has_mark() { case $output in *"$1" | *"$1"[!0-9]*) return 0 ;; esac; return 1; }

# Arguments: the client's request in words, and a hint.
report_unreached() {
  if [ -z "$2" ] && [ -n "$AUTHORITY" ] && [ "$system" != darwin ] && [ "${SSL_CERT_FILE:-}" != "$directory/ca-bundle.pem" ] &&
    contains "$output" certificate; then
    variable_problem authority "$1 did not reach the mirror, whose CA is not trusted: SSL_CERT_FILE does not name $directory/ca-bundle.pem."
  else
    problem_of "${2:-unreached}" "$1 did not reach the mirror. $2$NEWLINE$(indent "$output" | tail -n 12)"
  fi
}

print_token_variable() { printf 'TF_TOKEN_%s' "$1" | sed 's/-/__/g; s/\./_/g'; }

# Fails if the files of a CLI lead a registry elsewhere. Such a CLI is not run, because it would send the token there.
check_cli_files() {
  cli=$1 is_misled=''
  for registry in $REGISTRIES; do
    file=$(find_cli_file "$cli" "host$(quote_for_hcl "$registry")")
    if [ -n "$file" ] && contains "$(print_without_comments "$file")" "$(quote_for_hcl "$URL/registry/$registry/v1/modules/")"; then continue; fi
    is_misled=yes
    if [ -n "${TF_CLI_CONFIG_FILE:-${TERRAFORM_CONFIG:-}}" ]; then
      variable=${TF_CLI_CONFIG_FILE:+TF_CLI_CONFIG_FILE}
      problem_of override "$cli reads only ${TF_CLI_CONFIG_FILE:-$TERRAFORM_CONFIG}, because ${variable:-TERRAFORM_CONFIG} is set, and that file does not lead $registry to the mirror. Unset the variable, or use --job."
    elif [ -n "$file" ]; then
      problem_of "$registry in $file" "for $cli, the host block in $file leads $registry elsewhere, with any token for that name. Remove the block."
    else
      problem_of setup "$cli has no host block for $registry, and asks that registry itself. Run the set-up."
    fi
  done
  [ -z "$is_misled" ]
}

# The CLIs take no module from a hostname without a dot.
is_askable() { [ "$kind" = providers ] || contains "$1" .; }

# Runs init of $cli for $kind, which is modules or providers. One run cannot ask for both, because it ends when a module
# fails. Argument: the registries to ask.
run_init() {
  place=$scratch/check/$cli-$kind index=0
  mkdir -p "$place"
  {
    [ "$kind" = modules ] || printf 'terraform {\n  required_providers {\n'
    for asked in $REGISTRIES; do
      index=$((index + 1))
      if ! is_listed "$1" "$asked" || ! is_askable "$asked"; then continue; fi
      source=$asked/$CHECK_NAMESPACE/n$index
      if [ "$kind" = modules ]; then printf 'module "n%s" { source = %s }\n' $index "$(quote_for_hcl "$source/any")"
      else printf '    n%s = { source = %s }\n' $index "$(quote_for_hcl "$source")"; fi
    done
    [ "$kind" = modules ] || printf '  }\n}\n'
  } >"$place/main.tf"
  run_client "$cli" init -no-color -input=false
}

# Judges the two runs of $cli that ask_clients has made.
judge_cli() {
  contains "$(cat "$scratch/check/$cli"-modules/output "$scratch/check/$cli"-providers/output)" ".$CHECK_MARK." || can_run "$cli" || return 0
  has_checked_cli=yes
  for kind in modules providers; do
    number=0 shared_output=$(cat "$scratch/check/$cli-$kind/output")
    for registry in $REGISTRIES; do
      number=$((number + 1)) output=$shared_output hint=''
      is_askable "$registry" || continue
      if ! has_mark ".$CHECK_MARK.$number"; then
        run_init "$registry" # alone, so that the output is about this registry only
        file=$(find_cli_file "$cli" provider_installation)
        if [ $kind = providers ] && [ -n "$file" ]; then hint="The provider_installation block in $file goes first. $LOCAL_PROVIDERS_HELP"; fi
      fi
      judge $number "$cli's request for $kind of $registry" "$registry" "$hint"
    done
  done
  if contains "$output" 'problems with the CLI configuration'; then
    problem "$cli ignores a part of its configuration:$NEWLINE$(indent "$output" | sed -n 1,8p)"
  fi
}

check_git() {
  for host in $GIT_HOSTS; do
    if is_listed "$direct" "$host"; then continue; fi
    for spelling in "https://$host/" "ssh://git@$host/" "git@$host:"; do
      run_client git ls-remote --get-url "$spelling$CHECK_NAMESPACE/n1"
      if [ "$output" = "$URL/git/$host/$CHECK_NAMESPACE/n1" ]; then continue; fi
      can_run git || return 0
      # Only the files are named, because a URL in git's configuration may have a password.
      run_client git config --show-origin --get-regexp '^url\..*\.insteadof$'
      files=$(printf '%s\n' "$output" | grep -F " $spelling" | cut -f1 | grep -Fv "$directory/gitconfig" | sort -u || :)
      if [ -n "$files" ]; then problem "git does not lead $spelling to the mirror. An insteadOf in ${files#file:} goes first. Remove it, or use --direct $host."
      else problem_of setup "git does not lead $spelling to the mirror. Run the set-up."; fi
      continue 2
    done
    run_client git ls-remote "https://$host/$CHECK_NAMESPACE/n1"
    judge 1 "git's request for $host" '' "${GIT_SSL_CAINFO:+GIT_SSL_CAINFO is set, and overrides the CA of the set-up.}"
  done
}

# Lets the CLIs, git and mise send their test requests. The CLIs start slowly, so they run at the same time.
ask_clients() {
  if [ -e "$HOME/.terraform.d" ]; then had_folder=yes; else had_folder=''; fi
  clis=
  : >"$scratch/remarks"
  for cli in tofu terraform; do
    if ! has $cli || ! check_cli_files $cli; then continue; fi
    clis=$clis$cli$NEWLINE
    for kind in modules providers; do { run_init "$REGISTRIES"; printf '%s\n' "$output" >"$place/output"; } & done
  done
  wait
  for cli in $clis; do judge_cli; done
  # Terraform creates this directory, which would hide $XDG_CONFIG_HOME/opentofu from OpenTofu.
  [ -n "$had_folder" ] || rmdir "$HOME/.terraform.d" 2>/dev/null || :
  if has git; then check_git; fi
  [ -z "$asks_mise" ] || ask_mise
}

# Prints the registries that the mirror cannot reach. Fails if the mirror is down or refuses the token, and for a mirror
# of an earlier release.
list_unreachable_registries() {
  if [ "$action" = check ] && [ -f "$directory/token" ] && [ "$(cat "$directory/url")" = "$URL" ]; then token=$(cat "$directory/token"); fi
  [ "$(request -o "$scratch/answer" -w '%{http_code}' "$URL/setup/unreachable" 2>/dev/null)" = 200 ] && cat "$scratch/answer"
}

check() {
  place=$scratch/check confirmed=0 without_token='' has_checked_cli='' asks_mise=''
  mkdir "$place"
  check_terragrunt_bypasses
  check_terragrunt
  check_tenv
  check_mise
  check_installed
  if unreachable=$(list_unreachable_registries); then locate_passed_check; fi
  # This is no problem of the machine, and what the mirror has cached still works.
  for registry in $unreachable; do
    say "warning: the mirror cannot reach $registry, so init fails for whatever is not cached yet. The mirror's operator finds the cause with: larder doctor"
  done
  if [ "$problems" = 0 ] && has_passed_check; then
    say "ok: the mirror responds, and the same clients with the same settings have passed the check within the last day"
    [ ! -s "$passed_check" ] || say "$(cat "$passed_check")"
    return
  fi
  ask_clients

  # A person who has given the set-up no token has chosen to sign in afterwards.
  if [ -n "$without_token" ] && { [ -z "$HAS_LOGIN" ] || [ -n "$token$is_job" ] || [ "$action" = check ]; }; then
    remedy="Run the set-up with LARDER_TOKEN${HAS_LOGIN:+, which you get at $URL/, or sign in with: tofu login REGISTRY}."
    if [ -z "$token" ] && [ "$action" != check ]; then problem "the mirror serves nobody without a valid token. $remedy"
    else problem "these requests reached the mirror without a valid token. $remedy$NEWLINE$(indent "$without_token")"; fi
  fi
  if [ "$problems" != 0 ]; then
    [ -z "$rollback" ] || say 'note: with --no-check, the set-up keeps its changes despite these problems'
    roll_back
    fail "the check has found problems: $problems"
  fi
  if [ -n "$without_token" ]; then
    say "The clients reach the mirror, and still need a token. Run the line of each registry that you use, with either CLI:"
    for registry in $TOKEN_REGISTRIES; do say "  tofu login $registry"; done
    say "Git, Terragrunt and the version managers cannot sign in. For them, create a token at $URL/ and run the line that it shows."
    return
  fi
  if [ -n "$has_checked_cli" ]; then say "The mirror at $URL has confirmed $confirmed requests."; return; fi
  passed_check=
  if has tofu || has terraform; then lack=runs; else lack='is installed'; fi
  say "not checked: neither tofu nor terraform $lack"
  [ "$action" != check ] || exit 1
}
