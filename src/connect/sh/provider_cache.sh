# The provider cache, which the jobs of a machine share. $store is the user's own part of it:
#
#   H1/files/        an unpacked provider, named by its h1: hash in hexadecimal; appears and disappears by a rename
#   H1/fingerprint   the names, sizes, modes and times of those files when they were last known to be right
#   H1/links         the paths of the links to those files
#   H1/used          an empty program; its time is that of the last use
#   H1.lock/         exists while a job works on H1; has that job's unfinished files, and its heartbeat
#   trash.*/         is being removed
#
# The lock only saves work. Two jobs that both believe that they hold it unpack into different directories.

# A job may run from a provider for this long after its set-up, so the size limit does not remove the provider before.
IN_USE_MINUTES=360

# Sets $limit_kb.
read_cache_limit() {
  number=${provider_cache_size%[MG]B}
  case $number in "$provider_cache_size" | '' | 0* | *[!0-9]* | ???????*)
    fail "the size of the provider cache must be written like 500MB or 10GB, not $provider_cache_size" ;;
  esac
  case $provider_cache_size in *GB) limit_kb=$((number * 1000000000 / 1024)) ;; *) limit_kb=$((number * 1000000 / 1024)) ;; esac
}

# Sets $store; empty when the cache cannot be used. A cache that cannot be written still serves what it has.
open_provider_cache() {
  user=$(id -u)
  store=${provider_cache%/}/larder-user-$user
  # Outside of a home directory, other users may want a part of the cache, too.
  case $provider_cache in "$HOME"/*) ;; *) [ -e "$provider_cache" ] || (umask 022 && mkdir -p "$provider_cache" && chmod 1777 "$provider_cache") 2>/dev/null || : ;; esac
  if ! failure=$(umask 077 && mkdir -p "$store" 2>&1); then :
  elif [ -z "$(find "$store" -prune -type d -user "$user")" ]; then failure="$store is a link, or belongs to another user"
  else chmod 700 "$store" 2>/dev/null || :; return 0; fi # a CI cache may have restored it with another mode
  say "warning: all providers are left to init: $failure. Name another directory with --provider-cache."
  store=
}

# Removes a directory of the cache in one step, as other jobs see it. Needs no free space.
discard() {
  mv "$1" "$store/trash.${scratch##*.}.${1##*/}" 2>/dev/null || : # another job was faster
  rm -rf "$store/trash.${scratch##*.}.${1##*/}"
}

# Whether the cache can be written. If not, prints the reason to stderr, and creates $scratch/full to ask for an eviction.
# The test file is random, so that it also takes up space on a file system that compresses.
has_room() {
  probe=$store/trash.${scratch##*.}.${report##*.}
  if head -c 1000000 /dev/urandom >"$probe"; then rm -f "$probe"; return 0; fi
  rm -f "$probe" 2>/dev/null
  echo "$store is full or read-only" >&2
  : >"$scratch/full"
  return 1
}

# Any write to a file changes its ctime, which programs cannot set back.
print_fingerprint() (
  cd "$1/files" 2>/dev/null || exit 1
  case $system in darwin | *bsd) set -- -f '%N %z %p %m %c' ;; *) set -- -c '%n %s %a %Y %Z' ;; esac
  find . ! -type d -exec stat "$@" {} +
)

is_unchanged() { [ -s "$1/fingerprint" ] && [ "$(print_fingerprint "$1")" = "$(cat "$1/fingerprint")" ]; }

# Hashes the files as the CLIs do.
has_right_hash() (
  cd "$1/files" 2>/dev/null && [ -z "$(find . ! -type d ! -type f)" ] || exit 1
  for file in $(find . -type f | LC_ALL=C sort); do printf '%s  %s\n' "$(print_sha256 "$file")" "${file#./}"; done >"$work/hashes"
  [ "$(print_sha256 "$work/hashes")" = "$h1" ]
)

# Makes the files read-only and records their fingerprint. They get an old date, so that even a write within the same
# second changes the fingerprint.
record_fingerprint() {
  find "$1/files" -type f -exec chmod 500 {} + -exec touch -t 200001010000 {} + &&
    print_fingerprint "$1" >"$work/fingerprint" && mv -f "$work/fingerprint" "$1/fingerprint"
}

# Downloads and unpacks the provider in $work, unless $entry has the right files. Prints the reason for a failure to stderr.
fill_entry() {
  if is_unchanged "$entry"; then return 0; fi
  if [ -d "$entry" ]; then
    # A CI cache or a copy changes the times, but not the contents.
    if has_right_hash "$entry"; then record_fingerprint "$entry"; return; fi
    : >"$report.damaged"
    discard "$entry"
  fi
  download_file "$work/archive.zip" || return 1
  # The path is relative, so that nothing appears in $work again after another job has taken the lock away.
  (cd "$work" && mkdir "$h1" "$h1/files" && cd "$h1/files" && unpack_zip ../../archive.zip .) || return 1
  # A zip with entries for directories or links has another h1: than its unpacked files, and init would refuse the link.
  if [ -n "$(find "$work/$h1/files/." ! -name . ! -type f)" ] && ! has_right_hash "$work/$h1"; then
    echo 'its unpacked files have another h1: hash than its archive' >&2
    return 1
  fi
  record_fingerprint "$work/$h1" && : >"$work/$h1/used" && : >"$report.downloaded" || return 1
  mv "$work/$h1" "$store/" || is_unchanged "$entry"
}

pause() { sleep 0.2 2>/dev/null || sleep 1; }

# Waits for $lock. Takes it over after 10 seconds without a heartbeat: process IDs mean nothing between containers.
take_lock() {
  last_beat='' silent=0 waited=0
  until mkdir "$lock" 2>/dev/null; do
    beat='' waited=$((waited + 1))
    read -r beat 2>/dev/null <"$lock/heartbeat" || :
    if [ "$beat" = "$last_beat" ]; then silent=$((silent + 1)); else last_beat=$beat silent=0; fi
    if [ $silent -ge 50 ]; then
      [ -d "$lock" ] || { mkdir "$lock"; return; } # nobody holds the lock, so let mkdir print its error, such as a full disk
      discard "$lock" || return 1
      silent=0
    elif [ $waited -ge 6000 ] || [ ! -d "$scratch" ]; then
      echo "another job has held $lock for 20 minutes" >&2
      return 1
    else pause; fi
  done
}

# Runs fill_entry under the lock, with a heartbeat. Stops when the script has ended, which removes $scratch.
fill_entry_under_lock() {
  take_lock || return 1
  work=$(mktemp -d "$lock/work.XXXXXX") || { discard "$lock"; return 1; }
  fill_entry &
  filler=$! beats=0
  while kill -0 $filler 2>/dev/null; do
    if [ ! -d "$scratch" ] || [ ! -d "$work" ]; then kill $filler; break; fi
    beats=$((beats + 1))
    echo "${work##*.} $beats" >"$lock/heartbeat"
    pause
  done
  wait $filler
  outcome=$?
  [ $outcome = 0 ] || has_room # while the unfinished files still take up their space
  if [ -d "$work" ]; then discard "$lock"; else is_lock_lost=yes; fi
  return $outcome
}

obtain_entry() {
  if is_unchanged "$entry"; then return 0; fi
  if ! has_room; then work=$(mktemp -d "$report.XXXXXX") && has_right_hash "$entry"; return; fi
  fill_entry_under_lock || { [ -n "$is_lock_lost" ] && fill_entry_under_lock; }
}

# Whether programs in $entry can run. init only reads a provider, so otherwise the first command to fail would be plan.
can_run_programs() {
  [ -e "$entry/used" ] || touch "$entry/used"
  chmod 700 "$entry/used" 2>/dev/null
  if [ ! -s "$entry/used" ] && "$entry/used" 2>/dev/null; then return 0; fi
  echo "programs in $store cannot run, as on a file system that is mounted with noexec" >&2
  return 1
}

# Makes sure that the cache has the archive $h1 $digest $path, and that the mirror has counted its use.
provide_archive() {
  set +e
  entry=$store/$h1 lock=$store/$h1.lock report=$(mktemp "$scratch/provider.XXXXXX") is_lock_lost=''
  touch -c "$entry/used" 2>/dev/null
  {
    obtain_entry && can_run_programs &&
      # A request for one byte passes the same rules as a download, and counts as usage.
      { [ -f "$report.downloaded" ] || request_file "$report.byte" --range 0-0; }
  } 2>"$report"
  outcome=$?
  [ -d "$scratch" ] || return 0
  [ ! -f "$report.damaged" ] || say "warning: removed the cached copy of ${path##*/}, because its files had changed"
  if [ $outcome != 0 ]; then printf '%s\n' "warning: ${path##*/} is left to init: $(tail -n 3 "$report")" >>"$scratch/failures"; return; fi
  [ ! -f "$report.downloaded" ] || say_progress "unpacked ${path##*/}"
  touch -c "$entry/used" 2>/dev/null
  printf '%s\n' "$h1 $path" >>"$scratch/provided"
}

print_size_kb() { du -sk "$1" 2>/dev/null | cut -f1; }
is_in_use() { [ -n "$(find "$1/used" -mmin "-$IN_USE_MINUTES" 2>/dev/null)" ]; }

# Removes the links to an entry that has gone, because OpenTofu's init fails at a link that leads nowhere.
# Arguments: the entry's name, and its list of links.
remove_links_to() {
  [ -f "$2" ] || return 0
  while IFS= read -r link; do
    case $(readlink "$link") in */larder-user-*/"$1"/files) [ -e "$link" ] || rm -f "$link" ;; esac
  done <"$2"
}

# Removes what killed jobs have left, and then the providers that were not used for longest, down to a size in kB.
# Fails when it has removed nothing.
evict_down_to() (
  set +ef
  cd "$store" || exit 1
  outcome=1
  leftovers=$(find ./*.lock trash.* -prune -mmin +60 2>/dev/null)
  for leftover in $leftovers; do discard "$leftover" 2>/dev/null; [ -e "$leftover" ] || outcome=0; done
  # shellcheck disable=SC2045 # the names are hexadecimal
  for used in $(ls -tr ./*/used 2>/dev/null); do
    entry=${used%/used}
    trash=trash.${scratch##*.}.${entry#./}
    if is_in_use "$entry" || [ "$(print_size_kb .)" -le "$1" ]; then break; fi
    mv "$entry" "$trash" 2>/dev/null || continue
    # A job may have begun to use the provider between the check and the move.
    if is_in_use "$trash" && [ ! -e "$entry" ] && mv "$trash" "$entry"; then continue; fi
    remove_links_to "${entry#./}" "$trash/links"
    rm -rf "$trash"
    outcome=0
  done
  exit $outcome
)

trim_provider_cache() {
  evict_down_to "$limit_kb" || :
  [ "$(print_size_kb "$store")" -le "$limit_kb" ] ||
    say "note: the provider cache is over its limit of $provider_cache_size, because jobs may still run from the providers of the last $((IN_USE_MINUTES / 60)) hours"
}
