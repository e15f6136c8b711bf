# In a job, --providers puts a wrapper before each CLI, which links the providers right before init. Only then is it known
# which CLI runs in which directory, such as Terragrunt's copy of a unit, and with which lock file.

# Writes the wrapper of $cli. It runs the next CLI in PATH, or else $real_cli. It also takes the wrappers out of PATH,
# because that CLI may be a shim that searches PATH in turn. Its variables have a prefix, so that none of the user's changes.
write_wrapper() {
  options=$(for word in --job "$directory" --provider-cache "$provider_cache" --provider-cache-size "$provider_cache_size"; do printf ' %s' "$(quote_for_sh "$word")"; done)
  cat >"$wrappers/$cli.new" <<WRAPPER
#!$bash -p
# Written by setup.sh of Larder. Links the providers before init, and then runs the real $cli.
larder_wrappers=$(quote_for_sh "$wrappers") larder_rest=\$PATH: larder_path='' larder_passed='' larder_cli=''
while [ -n "\$larder_rest" ]; do
  larder_entry=\${larder_rest%%:*} larder_rest=\${larder_rest#*:}
  if [ "\$larder_entry" -ef "\$larder_wrappers" ]; then larder_passed=yes; continue; fi
  larder_path=\$larder_path:\$larder_entry larder_file=\${larder_entry:-.}/$cli
  if [[ \$larder_passed && ! \$larder_cli && -f \$larder_file && -x \$larder_file ]]; then larder_cli=\$larder_file; fi
done
PATH=\${larder_path#:}
[ -n "\$larder_cli" ] || larder_cli=$(quote_for_sh "$real_cli")
trap 'exit 130' INT # otherwise bash would go on to run init after Ctrl-C
case " \$* " in *' init '*) "\$BASH" --posix -p "\$larder_wrappers/.setup.sh"$options --before $cli "\$larder_cli" "\$@" </dev/null >&2 ;; esac
exec "\$larder_cli" "\$@"
WRAPPER
  chmod 700 "$wrappers/$cli.new"
  mv -f "$wrappers/$cli.new" "$wrappers/$cli"
}

# Sets $wrapped_names to the CLIs that get a wrapper. The wrappers use bash, because dash and BusyBox drop variables such
# as TF_VAR_my-name. With -p, bash reads no BASH_ENV.
install_wrappers() {
  bash=$(command -v bash || :)
  mkdir -p "$wrappers"
  printf '#!%s -p\nexec env\n' "${bash:-/bin/bash}" >"$wrappers/.test"
  chmod 700 "$wrappers/.test"
  if [ -z "$bash" ] || ! env larder-test=1 "$wrappers/.test" 2>/dev/null | grep -q '^larder-test='; then
    say "note: only root modules with a lock file are sped up, and they get their .terraform before init, because bash is missing or programs in $directory cannot run"
    return 0
  fi
  ask /setup.sh
  [ "$status" = 200 ] || { say "warning: only root modules with a lock file are sped up, because $URL/setup.sh answered $(reason)"; return 0; }
  cp "$scratch/answer" "$wrappers/.setup.sh"
  # Terragrunt uses tofu if PATH has it, so a CLI that is not installed gets no wrapper.
  for cli in tofu terraform; do
    real_cli=$directory/bin/$cli
    if [ -x "$real_cli" ] || real_cli=$(command -v $cli); then write_wrapper; wrapped_names=${wrapped_names:+$wrapped_names and }$cli; fi
  done
  # A step in another container may read the variables, too.
  # shellcheck disable=SC2016 # for the shell that reads the file
  printf '[ ! -x %s ] || export PATH=%s:"$PATH"\n' "$(quote_for_sh "$bash")" "$(quote_for_sh "$wrappers")" >>"$directory/env"
}

# The check must run the real CLIs, and new wrappers must not lead to the old ones.
remove_wrappers_from_path() {
  entries=:$PATH:
  while contains "$entries" ":$wrappers:"; do entries=${entries%%":$wrappers:"*}:${entries#*":$wrappers:"}; done
  entries=${entries#:} && PATH=${entries%:}
}

# Terragrunt skips init in a copy that has providers, but the links of an earlier job may have been evicted or blocked since.
require_init_of_units() {
  for unit in $units; do
    [ -d "$unit/.terragrunt-cache" ] || continue
    found=$(find "$unit/.terragrunt-cache" -name "*$NEWLINE*" -prune -o -type l -path '*/.terraform/providers/*' -print || :)
    for link in $found; do
      mark=${link%/.terraform/providers/*}/.terragrunt-init-required
      if is_own_link "$link" && [ ! -L "$mark" ]; then touch "$mark"; fi
    done
  done
}

# Whether the options of init leave the choice of providers to the configuration, and allow a new lock file.
has_usual_options() (
  IFS=" $NEWLINE"
  # shellcheck disable=SC2048,SC2086 # the variables have several options
  for option in $* ${TF_CLI_ARGS:-} ${TF_CLI_ARGS_init:-}; do
    case ${option#[\"\']} in
      -input* | -no-color | -json | -compact-warnings | -upgrade* | -get=true | -lock=* | -lock-timeout*) ;;
      -backend* | --backend* | -reconfigure | -migrate-state | -force-copy) ;;
      -*) exit 1 ;;
    esac
  done
)

# Writes the lock file that init would write. The CLI itself chooses the versions, in a trial run of init. That run has no
# temporary directory, so each download fails at once, with an error that names its URL.
write_lock_file() {
  trial=$(unset TF_CLI_ARGS TF_CLI_ARGS_init TF_CLI_ARGS_get TF_LOG TF_LOG_PATH
    "$real_cli" get >/dev/null 2>&1 && TMPDIR=/dev/null/none "$real_cli" init -backend=false -input=false -no-color 2>&1) || :
  # A provider from anywhere else, as with the user's own provider_installation, is left to init.
  contains "$trial" "$URL/" && [ ! -e "$lock_file" ] || return 0
  printf '%s\n' "$trial" | grep -F -e '- Finding ' -e "$URL/" >"$scratch/sent"
  ask "/setup/providers/lock?platform=$platform" --max-time 900 -H 'Content-Type: application/octet-stream' --data-binary "@$scratch/sent"
  [ "$status" = 200 ] || fail "the mirror cannot write a lock file for $PWD: $(reason)"
  [ -n "$answer" ] || return 0
  printf '%s\n' "# This file is maintained automatically by \"$wrapped_cli init\"." '# Manual edits may be lost in future updates.' "$answer" >"$lock_file.${scratch##*.}"
  mv "$lock_file.${scratch##*.}" "$lock_file"
}

# Terragrunt logs each line of a wrapper as an error, so a wrapper in its copy of a unit prints only notes and warnings.
say_progress() { case $wrapped_cli:$PWD/ in ?*:*/.terragrunt-cache/*) ;; *) say "$@" ;; esac; }

# Runs for a wrapper. Arguments: those of the CLI.
prepare_init() {
  # Terragrunt's provider cache has a configuration of its own, and unpacks each provider once itself.
  [ "${TF_CLI_CONFIG_FILE:-}" = "$directory/larder.tfrc" ] || return 0
  case $real_cli in /*) ;; *) real_cli=$PWD/$real_cli ;; esac
  case $1 in -chdir=*) cd -P -- "${1#*=}" 2>/dev/null || return 0; shift ;; esac
  [ "${1:-}" = init ] || return 0
  for option; do case $option in -h | -help | --help) return 0 ;; esac; done
  root=$PWD roots=$PWD main_root=$PWD lock_file=$PWD/.terraform.lock.hcl
  if contains "$root${TF_DATA_DIR:-}" "$NEWLINE"; then return 0; fi
  [ ! -f "$directory/token" ] || token=$(cat "$directory/token")
  read_cache_limit
  use_single_ca
  umask "$user_umask" # the modes of a module's files can change a plan
  if [ ! -e "$lock_file" ] && [ ! -L "$lock_file" ] && has_usual_options "$@" && records_one_h1; then write_lock_file; fi
  link_roots
}
