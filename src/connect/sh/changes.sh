# Changes. Each is recorded before it is made, so that --undo also works after an interruption.

record() {
  [ -n "$is_job" ] || save_state file "$directory/changes"
  save_state "$1" "$2"
  [ -z "$is_job" ] || return 0
  grep -Fqx -- "$1 $2" "$directory/changes" 2>/dev/null || printf '%s %s\n' "$1" "$2" >>"$directory/changes"
}

# Says what is about to be done. Fails in a dry run.
announce() {
  if [ -n "$is_dry" ]; then say "would $1"; return 1; fi
  [ -n "$is_job" ] || say "$2"
}

# Replaces a file of this script's own at once, and so that only its owner can read it.
write() {
  [ -z "$is_dry" ] || return 0
  record file "$1"
  if [ -e "$1.new" ] || [ -L "$1.new" ]; then rm -f "$1.new"; fi
  printf '%s\n' "$2" >"$1.new"
  mv -f "$1.new" "$1"
}

block_for() {
  case $1 in
    git) printf '%s\n[include]\n\tpath = %s\n%s' "$BEGIN" "$(quote_for_git "$directory/gitconfig")" "$END" ;;
    shell) printf '%s\nif [ -f %s ]; then . %s; fi\n%s' "$BEGIN" "$env_file" "$env_file" "$END" ;;
  esac
}

# Appends the block of a kind to a file of the user's. Links and modes stay as they are.
add_block() {
  block=$(block_for "$1")
  if [ -f "$2" ] && read_file "$2" && contains "$content" "$BEGIN"; then return 0; fi
  if { [ -e "$2" ] || [ -L "$2" ]; } && [ ! -w "$2" ]; then
    say "warning: $2 cannot be written. Add this to it yourself:$NEWLINE$(indent "$block")"
    return 0
  fi
  announce "add to $2: $3" "added to $2: $3" || return 0
  [ -e "$2" ] || record created "$2"
  record "$1" "$2"
  printf '\n%s\n' "$block" >>"$2"
}

remove_block() {
  [ -f "$2" ] && read_file "$2" && contains "$content" "$BEGIN" || return 0
  block=$NEWLINE$(block_for "$1")$NEWLINE
  if ! contains "$content" "$block" || [ ! -w "$2" ]; then
    problem "the lines after \"$BEGIN\" in $2 were changed, or the file cannot be written. Remove them yourself."
    return 0
  fi
  announce "remove the lines from $2" "removed the lines from $2" || return 0
  before=${content%%"$block"*}
  after=${content#*"$block"}
  # The newline before the block may be all that separates two lines of the user's.
  case $before in '' | *"$NEWLINE") ;; *) before=$before${after:+$NEWLINE} ;; esac
  printf '%s%s' "$before" "$after" >"$2"
}

write_own_files() {
  if [ -z "$is_dry" ] && [ ! -d "$directory" ]; then save_state directory "$directory" && mkdir "$directory"; fi
  write "$directory/url" "$URL"
  write "$directory/direct" "$direct"
  write "$directory/gitconfig" "$(print_git_configuration)"
  write "$directory/env" "$(print_exports)"
  if [ -n "$AUTHORITY" ]; then
    write "$directory/ca.pem" "$AUTHORITY"
    write "$directory/ca-source" "$system_bundle"
    write "$directory/ca-bundle.pem" "$(cat "$scratch/ca-bundle.pem")"
  fi
  if [ -n "$token" ]; then
    write "$directory/token" "$token"
    write "$directory/netrc" "$(print_netrc)"
  elif [ -z "$is_dry" ]; then
    for file in "$directory/token" "$directory/netrc"; do save_state file "$file"; done
    rm -f "$directory/token" "$directory/netrc"
  fi
}

# Git cannot sign in. If it were led to a mirror that needs a token, every fetch from these hosts would fail.
leave_git_alone_without_token() {
  [ -n "$NEEDS_TOKEN" ] || return 0
  for host in $GIT_HOSTS; do
    say "warning: without a token, git goes on fetching from $host itself. Run the set-up with LARDER_TOKEN to change that."
  done
  GIT_HOSTS=
}

describe_git_host() {
  if is_listed "$direct" "$1"; then say "note: git fetches from $1 itself, not from the mirror."; return; fi
  exceptions=
  for prefix in $direct; do
    if [ "${prefix%%/*}" = "$1" ]; then exceptions=$exceptions${exceptions:+, }$prefix; fi
  done
  if [ -n "$exceptions" ]; then
    say "note: git now fetches $1 from the mirror, except $exceptions (in exactly this upper and lower case)."
  else
    say "note: git now fetches all of $1 from the mirror. For repositories that it does not serve, use --direct $1/OWNER."
  fi
}

set_up_home() {
  for file in "$HOME/.terraform.d/larder.tfrc" "${XDG_CONFIG_HOME:-$HOME/.terraform.d}/opentofu/larder.tfrc"; do
    if [ -f "$file" ] && ! grep -q '^# Written by setup' "$file"; then fail "$file is your own, and would be replaced. Remove or rename it."; fi
  done
  # The copy is for --undo and --check while the mirror is away.
  ask /setup.sh
  [ "$status" = 200 ] || fail "$URL/setup.sh answered $(reason)"
  what="variables, git's settings${AUTHORITY:+, the CA}${token:+, the token}, and a copy of this script"
  announce "write $directory/: $what" "wrote $directory/: $what" || :
  write_own_files
  write "$directory/setup.sh" "$answer"

  folder=$HOME/.terraform.d
  if [ ! -e "$folder" ] && [ -n "${XDG_CONFIG_HOME:-}" ] && [ -d "$XDG_CONFIG_HOME/opentofu" ]; then
    # Terraform and Terragrunt read only this directory, and once it exists, OpenTofu no longer reads the other one.
    what="$folder to $XDG_CONFIG_HOME/opentofu, so that both CLIs read one directory"
    if announce "link $what" "linked $what"; then record link "$folder" && ln -s "$XDG_CONFIG_HOME/opentofu" "$folder"; fi
  elif [ ! -e "$folder" ] && [ -z "$is_dry" ]; then
    record directory "$folder" && mkdir "$folder"
  fi
  what="$folder/larder.tfrc: host blocks${token:+ and the token}"
  announce "write $what" "wrote $what" || :
  write "$folder/larder.tfrc" "$(print_cli_configuration)"

  if [ -n "$GIT_HOSTS" ]; then
    file=${XDG_CONFIG_HOME:-$HOME/.config}/git/config
    if [ -e "$HOME/.gitconfig" ] || [ ! -e "$file" ]; then file=$HOME/.gitconfig; fi
    add_block git "${GIT_CONFIG_GLOBAL:-$file}" "an include of $directory/gitconfig"
    for host in $GIT_HOSTS; do describe_git_host "$host"; done
  fi

  for file in "$HOME/.profile" "$HOME/.bash_profile" "$HOME/.bash_login" "$HOME/.bashrc" "${ZDOTDIR:-$HOME}/.zshrc"; do
    case ${SHELL:-}:$file in *:*/.profile | */bash:*/.bashrc | */zsh:*/.zshrc) ;; *) [ -f "$file" ] || continue ;; esac
    add_block shell "$file" "a line that reads $directory/env"
  done
  case ${SHELL:-} in */fish | */nu | *csh) say "warning: $SHELL does not read $directory/env. Set its variables yourself." ;; esac

  if [ -n "$AUTHORITY" ] && [ "$system" = darwin ] && ! security verify-cert -c "$scratch/ca.pem" >/dev/null 2>&1; then
    announce "trust the mirror's CA in your keychain" "adding the mirror's CA to your keychain" || return 0
    record keychain "$directory/ca.pem"
    security add-trusted-cert -r trustRoot -p ssl -k "$HOME/Library/Keychains/login.keychain-db" "$directory/ca.pem" ||
      problem "the keychain did not take $directory/ca.pem"
  fi
}

undo() {
  if [ ! -f "$directory/changes" ]; then say "There is nothing to undo: $directory has no record of a set-up."; return; fi
  changes=$(sed '1!G;h;$!d' "$directory/changes") # the last one first
  for change in $changes; do
    path=${change#* }
    case ${change%% *} in
      git | shell) remove_block "${change%% *}" "$path" ;;
      created) if [ -f "$path" ] && [ ! -s "$path" ] && [ -z "$is_dry" ]; then rm "$path"; fi ;;
      file) if announce "remove $path" "removed $path"; then rm -f "$path" "$path.new"; fi ;;
      link) if [ -L "$path" ] && announce "remove the link $path" "removed the link $path"; then rm "$path"; fi ;;
      directory) [ -n "$is_dry" ] || [ ! -d "$path" ] || rmdir "$path" 2>/dev/null || say "kept $path, which has other files now" ;;
      keychain)
        if announce "stop trusting the mirror's CA" "removing the trust in the mirror's CA"; then
          security remove-trusted-cert "$path" || problem 'remove "Larder certificate authority" in Keychain Access yourself'
        fi
        ;;
    esac
  done
  [ ! -d "$provider_cache" ] || say "kept the provider cache $provider_cache, because .terraform directories may link to it"
  [ -z "$is_dry" ] || return 0
  rm "$directory/changes"
  rmdir "$directory" || :
  say 'Open a new shell: this one may still have the variables.'
}
