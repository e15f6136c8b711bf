# The provider cache, which the jobs of a machine share. $store is the user's own part of it:
#
#   H1/files/        an unpacked provider, named by its h1: hash in hexadecimal; appears and disappears by a rename
#   H1/fingerprint   the names, sizes, modes and times of those files when they were last known to be right
#   H1/links         the paths of the links to those files
#   H1/used          its time is that of the last use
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

open_provider_cache() {
  user=$(id -u) advice='Name another directory with --provider-cache.'
  store=${provider_cache%/}/larder-user-$user
  mkdir -p "$store" || fail "cannot write to $store. $advice"
  [ -n "$(find "$store" -prune -type d -user "$user")" ] || fail "$store is a link, or belongs to another user. $advice"
  # A CI cache may have restored the directory with another mode.
  { chmod 700 "$store" && probe=$(mktemp "$store/trash.XXXXXX") && echo '#!/bin/sh' >"$probe"; } || fail "cannot write to $store. $advice"
  # init only reads a provider, so without this check the first command to fail would be plan.
  chmod 700 "$probe"
  "$probe" 2>/dev/null || { rm -f "$probe"; fail "programs in $store cannot run, as on a file system that is mounted with noexec. $advice"; }
  rm -f "$probe"
}

# Removes a directory of the cache in one step, as other jobs see it.
discard() {
  trash=$(mktemp -d "$store/trash.XXXXXX") || return 1
  mv "$1" "$trash/" 2>/dev/null || : # another job was faster
  rm -rf "$trash"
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
  take_lock && work=$(mktemp -d "$lock/work.XXXXXX") || return 1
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
  if [ -d "$work" ]; then discard "$lock"; else is_lock_lost=yes; fi
  return $outcome
}

# Makes sure that the cache has the archive $h1 $digest $path, and that the mirror has counted its use.
provide_archive() {
  set +e
  entry=$store/$h1 lock=$store/$h1.lock report=$(mktemp "$scratch/provider.XXXXXX") is_lock_lost=''
  touch -c "$entry/used"
  {
    is_unchanged "$entry" || fill_entry_under_lock || { [ -n "$is_lock_lost" ] && fill_entry_under_lock; } &&
      # A request for one byte passes the same rules as a download, and counts as usage.
      { [ -f "$report.downloaded" ] || request_file "$report.byte" --range 0-0; }
  } 2>"$report"
  outcome=$?
  [ -d "$scratch" ] || return 0
  [ ! -f "$report.damaged" ] || say "warning: removed the cached copy of ${path##*/}, because its files had changed"
  if [ $outcome != 0 ]; then say "warning: ${path##*/} is left to init: $(cat "$report")"; return; fi
  [ ! -f "$report.downloaded" ] || say "unpacked ${path##*/}"
  touch "$entry/used"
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

# Removes what killed jobs have left, and then the providers that were not used for longest, down to the size limit.
trim_provider_cache() (
  set +ef
  cd "$store" || exit 0
  leftovers=$(find ./*.lock trash.* -prune -mmin +60 2>/dev/null)
  for leftover in $leftovers; do discard "$leftover"; done
  size_kb=$(print_size_kb .)
  [ "$size_kb" -gt "$limit_kb" ] || exit 0
  # shellcheck disable=SC2045 # the names are hexadecimal
  for used in $(ls -tr ./*/used 2>/dev/null); do
    entry=${used%/used}
    if is_in_use "$entry"; then break; fi
    trash=$(mktemp -d trash.XXXXXX) && mv "$entry" "$trash/" 2>/dev/null
    # A job may have begun to use the provider between the check and the move.
    if is_in_use "$trash/$entry"; then mv "$trash/$entry" .; fi
    remove_links_to "${entry#./}" "$trash/$entry/links"
    rm -rf "$trash"
    [ "$(print_size_kb .)" -gt "$limit_kb" ] || exit 0
  done
  say "note: the provider cache is over its limit of $provider_cache_size, because jobs may still run from the providers of the last $((IN_USE_MINUTES / 60)) hours"
)
