# --providers links the providers of lock files from the provider cache into the directories in which init looks.
# The mirror reads the lock files; POST /setup/providers describes its response. init verifies what is linked.

# Prints the directories in and below those of --providers that have a lock file or a unit, or that init has run in.
list_roots() {
  set -- -name "*$NEWLINE*"
  for skipped in $CACHES; do set -- "$@" -o -name "$skipped"; done
  for top in $provider_folders; do
    # find names the directories that it cannot read, and goes on.
    find "$top/." -name .terraform -prune -print -o \( "$@" \) -prune -o \
      \( -name .terraform.lock.hcl -o -name terragrunt.hcl -o -name terragrunt.hcl.json \) -print || :
  done | sed 's|/[^/]*$||; s|/\.$||; s|/\./|/|' | sort -u
}

# Sets $data to the directory in which init keeps the providers of $root, and $boundary to the directory that links must
# stay in. Fails when $root has no such directory of its own.
choose_data_directory() {
  case ${TF_DATA_DIR:-} in
    '') data=$root/.terraform boundary=$root ;;
    /*) data=$TF_DATA_DIR boundary=$data; [ "$root" = "$main_root" ]; return ;;
    *) data=$root/$TF_DATA_DIR boundary=$data ;;
  esac
}

# Whether a path is a link from a run of this script, whichever provider cache that run had.
is_own_link() {
  [ -L "$1" ] || return 1
  case $(readlink "$1") in */larder-user-*/*/files) ;; *) return 1 ;; esac
}

# Removes the links in $data that the lock file no longer allows. Argument: the paths of the links that stay.
remove_old_links() {
  [ -d "$data/providers" ] || return 0
  found=$(find "$data/providers/." -name "*$NEWLINE*" -prune -o -type l -print)
  for link in $found; do
    link=$data/providers/${link#"$data/providers/./"}
    if is_listed "$1" "$link" || ! is_own_link "$link"; then continue; fi
    rm -f "$link"
    (cd "$data/providers" && link=${link#"$data/providers/"} && rmdir -p "./${link%/*}") 2>/dev/null || :
  done
}

# Prints the name of the CLI that will read $lock_file.
print_cli_name() { if is_for_tofu; then echo tofu; else echo terraform; fi; }

# Whether the CLI of $root is known to record only its own platform's h1: hash in a lock file. From 1.12, OpenTofu also
# records those that its registry publishes. A version manager chooses the CLI by the directory, so the CLI is asked there.
records_one_h1() {
  if [ -n "$wrapped_cli" ]; then program=$real_cli; else program=$(print_cli_name); fi
  case $(cd "$root" && TF_CLI_ARGS='' CHECKPOINT_DISABLE=1 "$program" version 2>/dev/null </dev/null) in
    *'Terraform v'[01].* | *'OpenTofu v1.'[6-9].* | *'OpenTofu v1.1'[01].*) ;;
    *) return 1 ;;
  esac
}

# Sets $answer to the mirror's lines for $lock_file; empty when it has none. The mirror may have to download first.
request_locked_providers() {
  answer=
  if [ ! -r "$lock_file" ]; then say "warning: cannot read $lock_file"; return; fi
  # A repository can link its lock file to any file of the machine, and the mirror quotes the lines that it cannot read.
  if [ -L "$lock_file" ] && ! grep -q '^provider "[^"]*/' "$lock_file"; then
    say "warning: $lock_file is left to init, because it is a link to a file that locks no provider"
    return
  fi
  query=platform=$platform
  if grep -qF registry.opentofu.org/ "$lock_file" && records_one_h1; then query="$query&h1=one"; fi
  ask "/setup/providers?$query" --max-time 900 -H 'Content-Type: application/octet-stream' --data-binary "@$lock_file"
  [ "$status" = 200 ] || { say "warning: $lock_file is left to init: $(reason)"; answer=; }
}

# Adds the providers of $root to $archives (H1 SHA256 URL_PATH) and to $links (H1 URL_PATH PATH).
plan_links() {
  lock_file=$root/.terraform.lock.hcl answer='' kept=''
  committed=${root%%/.terragrunt-cache/*}/.terraform.lock.hcl # Terragrunt runs init in a copy of the unit
  if ! choose_data_directory; then
    [ ! -f "$lock_file" ] || sharing_roots=$sharing_roots$root$NEWLINE
    return 0
  fi
  if [ -f "$lock_file" ] && [ -n "$store" ]; then request_locked_providers; fi
  for line in $answer; do
    IFS=' ' read -r kind h1 digest path place <<LINE
$line
LINE
    case $kind in
      link) plan_link ;;
      unhashed) is_listed "$unhashed" "$committed" || unhashed=$unhashed$committed$NEWLINE ;;
      incomplete) is_listed "$incomplete" "$committed" || incomplete=$incomplete$committed$NEWLINE ;;
      *) say "warning: $lock_file: ${line#* }" ;;
    esac
  done
  remove_old_links "$kept"
}

# Whether OpenTofu will read $lock_file. A wrapper knows. Otherwise the comment at the file's top tells, or else the registry.
is_for_tofu() {
  [ -z "$wrapped_cli" ] || { [ "$wrapped_cli" = tofu ]; return; }
  ! grep -q '"terraform init"' "$lock_file" && grep -q -e '"tofu init"' -e '^provider "registry.opentofu.org/' "$lock_file"
}

# Sets $link to the path for the link to $place, or fails when no path is safe.
#
# OpenTofu reads only the usual path, and leaves correct files there alone. Terraform unpacks through a link at the usual
# path when it installs a provider again, and so overwrites files that other jobs run. Its links go below the hostname with
# a full-width dot (U+FF0E), which Terraform reads as the same hostname but never writes to.
#
# That spelling must sort after the usual one. Otherwise Terraform would prefer a changed copy to its own download, and
# add that copy's hash to the lock file. It also must have no colon, which the artifacts of GitHub Actions refuse.
choose_link() {
  if is_for_tofu; then link=$data/providers/$place
  elif ! contains "${place%%/*}" .; then return 1
  else link=$data/providers/${place%%.*}$(printf '\357\274\216')${place#*.}; fi
}

# Whether a path has a provider that this script has not linked.
is_installed() { [ -e "$1" ] && ! is_own_link "$1"; }

plan_link() {
  case $h1 in '' | *[!0-9a-f]*) fail "$URL/setup/providers has sent a line that this script cannot read" ;; esac
  choose_link || { say "note: $place is left to init, because Terraform cannot safely share a provider of a registry whose hostname has no dot"; return; }
  # What init has installed stays. So does a link that has become a directory, as it does in the artifact of a CI job.
  if is_installed "$data/providers/$place" || is_installed "$link"; then
    installed_count=$((installed_count + 1))
    [ -d "$store/$h1" ] || return 0 # otherwise check the cached copy, which init may have refused
  elif mkdir -p "$boundary" && ! leads_out "$link" "$boundary"; then
    links=$links$h1\ $path\ $link$NEWLINE kept=$kept$link$NEWLINE
  else
    say "warning: $place is left to init, because a link leads $link out of $boundary"
    return
  fi
  is_listed "$archives" "$h1 $digest $path" || archives=$archives$h1\ $digest\ $path$NEWLINE
}

# Provides the rest of $archives, eight at a time. Adds the line "H1 URL_PATH" to $scratch/provided for each success.
provide_remaining_archives() {
  rm -f "$scratch/full" "$scratch/failures"
  provided=$(cat "$scratch/provided") running=0
  for line in $archives; do
    IFS=' ' read -r h1 digest path <<LINE
$line
LINE
    if is_listed "$provided" "$h1 $path"; then continue; fi
    provide_archive </dev/null >/dev/null &
    running=$((running + 1))
    if [ $running = 8 ]; then wait; running=0; fi
  done
  wait
}

# Nobody knows the size of a provider before it is unpacked, so on a full volume the cache is halved until all of them fit.
provide_archives() {
  : >"$scratch/provided"
  provide_remaining_archives
  while [ -f "$scratch/failures" ] && [ -f "$scratch/full" ] && evict_down_to $(($(print_size_kb "$store") / 2)); do
    provide_remaining_archives
  done
  [ ! -f "$scratch/failures" ] || say "$(cat "$scratch/failures")"
}

create_links() {
  provided=$(cat "$scratch/provided") linked_count=0
  for line in $links; do
    h1=${line%% *} link=${line#* * }
    if ! is_listed "$provided" "${line%" $link"}"; then [ ! -L "$link" ] || rm -f "$link"; continue; fi
    # Another job may use the link, so a correct one is left alone.
    if [ ! -L "$link" ] || [ "$(readlink "$link")" != "$store/$h1/files" ]; then
      { mkdir -p "${link%/*}" && ln -sfn "$store/$h1/files" "$link"; } || [ -L "$link" ] || continue
    fi
    grep -qsxF -e "$link" "$store/$h1/links" || (printf '%s\n' "$link" >>"$store/$h1/links") 2>/dev/null || :
    linked_count=$((linked_count + 1))
  done
  say_progress "providers linked from $provider_cache: $linked_count"
  [ "$installed_count" = 0 ] || say_progress "providers that init has installed already: $installed_count"
}

name_slow_roots() {
  if [ -n "$unhashed" ]; then
    files=$(for file in $unhashed; do printf ' %s' "$(quote_for_sh "${file#"$start_directory"/}")"; done)
    say "note: some providers have no h1: hash for $platform in their lock file, so they cannot be linked. To make init fast, run this with an admin token and commit the result:
    larder lock --server $(quote_for_sh "$URL") --fetch --platform $platform$files"
  fi
  for lock_file in $incomplete; do
    say "note: init will add hashes to ${lock_file#"$start_directory"/}, so some providers cannot be linked. To make init fast, run this in its root module and commit the result:
    $(print_cli_name) providers lock -platform=$platform"
  done
  [ -z "$sharing_roots" ] ||
    say "note: these directories are not sped up, because TF_DATA_DIR is an absolute path, which serves one root module. Give --providers that module, or make the path relative.$NEWLINE$(indent "$sharing_roots")"
}

# Checks the options before anything is changed, and makes their paths absolute.
validate_provider_options() {
  named=$provider_folders provider_folders=''
  for folder in $named; do
    case $folder in /*) absolute=$folder ;; *) absolute=$PWD/$folder ;; esac
    provider_folders=$provider_folders$(cd "$absolute" 2>/dev/null && pwd)$NEWLINE || fail "--providers $folder: there is no such directory"
  done
  case $provider_cache in /*) ;; *) provider_cache=$PWD/$provider_cache ;; esac
  if contains "$provider_cache$PWD${TF_DATA_DIR:-}" "$NEWLINE"; then fail '--providers cannot use a directory with a newline in its name'; fi
  read_cache_limit
}

# Links the providers of the directories in $roots.
link_roots() {
  archives='' links='' unhashed='' incomplete='' sharing_roots='' installed_count=0 store=''
  for root in $roots; do
    if [ -f "$root/.terraform.lock.hcl" ]; then open_provider_cache; break; fi
  done
  for root in $roots; do plan_links; done
  [ -n "$store" ] || return 0
  provide_archives
  create_links
  name_slow_roots
  trim_provider_cache
}

# Sets $roots, $locked_roots and $units. A unit gets no links, because Terragrunt would then skip its init.
find_roots() {
  roots='' locked_roots='' units=''
  for root in $(list_roots); do
    if [ -f "$root/terragrunt.hcl" ] || [ -f "$root/terragrunt.hcl.json" ]; then units=$units$root$NEWLINE; continue; fi
    roots=$roots$root$NEWLINE
    if [ -f "$root/.terraform.lock.hcl" ]; then locked_roots=$locked_roots${locked_roots:+$NEWLINE}$root; fi
  done
  # An absolute TF_DATA_DIR belongs to the only root module, or else to the first directory of --providers.
  main_root=$locked_roots
  if [ -z "$main_root" ] || contains "$main_root" "$NEWLINE"; then main_root=${provider_folders%%"$NEWLINE"*}; fi
  if [ -n "$units" ]; then main_root=''; elif ! is_listed "$roots" "$main_root"; then roots=$roots$main_root; fi
}

link_providers() {
  for program in find stat readlink; do has $program || fail "--providers needs $program"; done
  find_roots
  if [ -n "$is_dry" ]; then
    for root in $locked_roots; do say "would link the providers of $root from $provider_cache${is_job:+, if init runs there}"; done
    return 0
  fi
  require_init_of_units
  [ -z "$is_job" ] || install_wrappers
  if [ -n "$wrapped_names" ]; then
    open_provider_cache # for the note of a passed check
    [ -z "$store" ] || say "each init of $wrapped_names will link its providers from $provider_cache"
    return 0
  fi
  if [ -n "$units" ]; then say "note: these Terragrunt units are not sped up, which needs --job, bash and an installed CLI:$NEWLINE$(indent "$units")"
  elif [ -z "$locked_roots" ]; then say 'warning: --providers has found no .terraform.lock.hcl, so init downloads the providers as usual'; fi
  link_roots
}

# Runs --providers, or its part for a wrapper, whose arguments it gets. A failure is only a warning.
speed_up_init() {
  platform=$(print_platform) wrapped_names='' start_directory=$PWD
  set +e
  (
    set -e
    fail() { say "warning: $*"; exit 1; }
    if [ -n "$wrapped_cli" ]; then prepare_init "$@"; else link_providers; fi
  )
  case $? in 0) ;; *) say 'warning: --providers has stopped, and leaves the remaining providers to init' ;; esac
  set -e
}
