# The text of each file

print_cli_configuration() {
  printf '# Written by setup.sh of Larder, which replaces this file when it runs again.\n%s' "$HOST_BLOCKS"
  [ -n "$token" ] || return 0
  for host in $TOKEN_REGISTRIES $MIRROR_HOSTS; do
    printf 'credentials %s {\n  token = %s\n}\n' "$(quote_for_hcl "$host")" "$(quote_for_hcl "$token")"
  done
}

# TF_CLI_CONFIG_FILE turns off all other files, so the file for a job begins with what they have.
print_job_configuration() {
  seen=$directory/larder.tfrc
  if [ "${TF_CLI_CONFIG_FILE:-}" = "$seen" ] && [ -f "$directory/before.tfrc" ]; then cat "$directory/before.tfrc"; fi
  for file in $(list_cli_files terraform) $(list_cli_files tofu); do
    is_listed "$seen" "$file" || print_as_hcl "$file"
    seen=$seen$NEWLINE$file
  done
}

print_git_configuration() {
  [ -n "$GIT_HOSTS" ] || return 0
  # The longest prefix counts, and the first of equal ones.
  for prefix in $direct; do
    host=${prefix%%/*}
    path=${prefix#"$host"}/
    for spelling in "https://$host$path" "ssh://git@$host$path" "git@$host:${path#/}"; do
      printf '[url %s]\n  insteadOf = %s\n' "$(quote_for_git "$spelling")" "$(quote_for_git "$spelling")"
    done
  done
  printf '%s%s\n' "$GIT_REWRITES" "$GIT_SECTION"
  # The empty value drops the header of an earlier set-up, which git would send as well.
  if [ -n "$token" ]; then printf '  extraHeader =\n  extraHeader = %s\n' "$(quote_for_git "Authorization: Bearer $token")"; fi
  if [ -n "$AUTHORITY" ]; then printf '  sslCAInfo = %s\n' "$(quote_for_git "$directory/ca-bundle.pem")"; fi
}

# Prints NAME=VALUE for each variable. None has the token.
list_variables() {
  printf '%s\n' "LARDER_SETUP=$directory" "$VARIABLES"
  # On macOS, the variable would replace the keychain.
  if [ -n "$AUTHORITY" ] && [ "$system" != darwin ]; then printf '%s\n' "SSL_CERT_FILE=$directory/ca-bundle.pem"; fi
  if [ -n "$token" ]; then printf '%s\n' "TFENV_NETRC_PATH=$directory/netrc"; fi
  if [ -n "$token" ] && sets_variable MISE_URL_REPLACEMENTS; then printf '%s\n' "MISE_NETRC_FILE=$directory/netrc"; fi
  [ -n "$is_job" ] || return 0
  printf '%s\n' "TF_CLI_CONFIG_FILE=$directory/larder.tfrc"
  if is_used tflint-plugins; then printf '%s\n' "TFLINT_PLUGIN_DIR=$directory/tflint-plugins"; fi
  [ -n "$GIT_HOSTS" ] || return 0
  index=${GIT_CONFIG_COUNT:-0}
  case $index in *[!0-9]*) fail 'GIT_CONFIG_COUNT is no number' ;; esac
  printf '%s\n' "GIT_CONFIG_KEY_$index=include.path" "GIT_CONFIG_VALUE_$index=$directory/gitconfig"
  # For Docker actions, GitHub's runner translates paths in variables, but not those in files.
  if [ -n "$is_github" ] && [ -n "$AUTHORITY" ]; then
    index=$((index + 1))
    printf '%s\n' "GIT_CONFIG_KEY_$index=http.$URL/.sslCAInfo" "GIT_CONFIG_VALUE_$index=$directory/ca-bundle.pem"
  fi
  printf '%s\n' "GIT_CONFIG_COUNT=$((index + 1))"
}

sets_variable() { contains "$NEWLINE$VARIABLES" "$NEWLINE$1="; }

# Prints the prefixes of the variables in which tenv takes a user and a password. tenv sends the password for Terragrunt
# to GitHub unless TG_REMOTE leads to the mirror.
list_tenv_logins() {
  printf '%s\n' TFENV_REMOTE TOFUENV_REMOTE
  if sets_variable TG_REMOTE; then echo TG_REMOTE; fi
}

# mise reads only one such file, so this one ends with the user's own. The first entry for a host counts.
print_netrc() {
  printf 'machine %s login token password %s\n' "${MIRROR_HOSTS##*"$NEWLINE"}" "$token"
  if sets_variable MISE_URL_REPLACEMENTS && [ -r "$HOME/.netrc" ]; then cat "$HOME/.netrc"; fi
}

print_exports() {
  for variable in $variables; do printf 'export %s=%s\n' "${variable%%=*}" "$(quote_for_sh "${variable#*=}")"; done
  # shellcheck disable=SC2016 # for the shell that reads the file
  if is_used bin; then printf 'export PATH=%s:"$PATH"\n' "$(quote_for_sh "$directory/bin")"; fi
  [ -n "$token" ] || return 0
  logins=
  for login in $(list_tenv_logins); do logins="$logins ${login}_USER=token ${login}_PASSWORD=\"\$TFENV_REMOTE_PASSWORD\""; done
  cat <<EXPORTS
# tenv takes a password from variables only. A shell that traces its commands would print it.
if command -v tenv >/dev/null 2>&1 && [ "\${-#*x}" = "\$-" ]; then
  TFENV_REMOTE_PASSWORD=\$(cat $(quote_for_sh "$directory/token"))
  export$logins
fi
EXPORTS
}
