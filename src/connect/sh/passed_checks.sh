# Starting the clients is most of the cost of a job's set-up. So a job with --providers notes a passed check in the
# provider cache, and a later job with the same programs and settings starts no client.

PASSED_MINUTES=1440

# Prints a text without any occurrence of another one.
print_without() {
  rest=$1
  while [ -n "$2" ] && contains "$rest" "$2"; do printf '%s' "${rest%%"$2"*}"; rest=${rest#*"$2"}; done
  printf '%s' "$rest"
}

# Prints all that decides where the clients send their requests.
describe_clients() {
  printf '%s\n' "$URL" "$AUTHORITY" "$REGISTRIES" "$TOKEN_REGISTRIES" "$GIT_HOSTS" "$direct" "$(list_installed)"
  set -- "$(find_system_bundle)"
  for program in tofu terraform git mise; do set -- "$@" "$(command -v $program)"; done
  # What the job has installed has a new time in each job, and is known by its SHA-256.
  for path; do shift; case $path in '' | "$directory"/*) ;; *) set -- "$@" "$path" ;; esac; done
  { [ $# = 0 ] || ls -lL "$@"; } && cat "$TF_CLI_CONFIG_FILE" && { ! has git || git -C "$scratch" config --list; } &&
    env | sort | grep -Ei '^(TF_|TERRAFORM_|TOFU|OPENTOFU_|TFENV_|TENV_|MISE_|SSL_|GIT_SSL_|[a-z]*_proxy=)' | grep -v ^TF_VAR_
}

# Sets $passed_check to the path of the note for this job's clients; empty when the job cannot have a note.
locate_passed_check() {
  [ -n "$is_job" ] && [ -n "$provider_folders" ] && description=$(describe_clients 2>/dev/null) || return 0
  # These differ from job to job. The mirror is asked about the token in each job.
  for own in "$token" "$directory" "${HOME%/}"; do description=$(print_without "$description" "$own"); done
  printf '%s\n' "$description" >"$scratch/clients"
  user=$(id -u) digest=$(print_sha256 "$scratch/clients")
  passed_check=${digest:+${provider_cache%/}/larder-user-$user/.passed-checks/$digest}
}

has_passed_check() { [ -n "$passed_check" ] && [ -n "$(find "$passed_check" -type f -user "$user" -mmin -$PASSED_MINUTES 2>/dev/null)" ]; }

# Prints a message, and keeps it for the later jobs that start no client, so that they print it too.
remark() { say "$1"; printf '%s\n' "$1" >>"$scratch/remarks"; }

# Writes the note, which holds those messages. Without a usable provider cache, the next job starts the clients again.
save_passed_check() {
  [ -n "$passed_check" ] && [ -f "$scratch/remarks" ] || return 0
  [ -n "$(find "${passed_check%/*/*}" -prune -type d -user "$user" 2>/dev/null)" ] || return 0
  {
    mkdir "${passed_check%/*}" || find "${passed_check%/*}" -type f -mmin +$PASSED_MINUTES -exec rm -f {} +
    note=$(mktemp "$passed_check.XXXXXX") && cat "$scratch/remarks" >"$note" && mv -f "$note" "$passed_check"
  } 2>/dev/null || :
}
