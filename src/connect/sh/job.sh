# The set-up for one job

set_up_job() {
  for name in url direct gitconfig env token netrc ca.pem ca-source ca-bundle.pem larder.tfrc bin tflint-plugins installed; do
    if [ -e "$directory/$name" ] && [ ! -f "$directory/before.tfrc" ]; then fail "$directory/$name would be replaced. Give --job a new directory."; fi
  done
  announce "write the configuration and the variables into $directory" '' || return 0
  if [ -n "$is_github" ] && [ -n "$token" ]; then printf '::add-mask::%s\n' "$token"; fi
  earlier=$(print_job_configuration)
  make_directory "$directory"
  write "$directory/before.tfrc" "$earlier"
  write_own_files
  write "$directory/larder.tfrc" "$earlier$NEWLINE$(print_cli_configuration)"
  # setup-terraform and setup-opentofu overwrite this file when they get a token. Then they had better fail.
  chmod 400 "$directory/larder.tfrc"
  say "wrote the configuration and the variables into $directory"
}

hand_over_variables() {
  if [ -z "$is_github" ]; then cat "$directory/env"; return; fi
  if [ -n "$token" ]; then
    # A later step may install tenv, which takes a password from variables only.
    for login in $(list_tenv_logins); do printf '%s\n' "${login}_USER=token" "${login}_PASSWORD=$token"; done >>"$GITHUB_ENV"
  fi
  printf '%s\n' "$variables" >>"$GITHUB_ENV"
  if is_used bin; then printf '%s\n' "$directory/bin" >>"$GITHUB_PATH"; fi
  if [ -f "$wrappers/.setup.sh" ]; then printf '%s\n' "$wrappers" >>"$GITHUB_PATH"; fi
}
