# Installs programs and tflint's plugins

print_platform() {
  case $(uname -m) in x86_64) processor=amd64 ;; aarch64) processor=arm64 ;; armv*) processor=arm ;; i?86) processor=386 ;; *) processor=$(uname -m) ;; esac
  printf '%s_%s' "$system" "$processor"
}

# OpenSSL goes first: it uses the processor's SHA instructions, and hashes a large provider several times faster.
print_sha256() {
  { openssl dgst -sha256 -r <"$1" 2>/dev/null || if has sha256sum; then sha256sum; else shasum -a 256; fi <"$1"; } | cut -d' ' -f1
}

# These two set $located to VERSION SHA256 URL_PATH. Arguments: the name or address, and the version.
locate_cli() {
  archive=${1}_${2}_$(print_platform).zip
  ask "/$1/$2/${1}_${2}_SHA256SUMS"
  [ "$status" = 200 ] || { problem "cannot install $1 $2: $(reason)"; return 1; }
  for sum in $answer; do
    if [ "${sum#*  }" = "$archive" ]; then located="$2 ${sum%% *} /$1/$2/$archive"; return; fi
  done
  problem "cannot install $1 $2: it has no release for $(print_platform)"
  return 1
}

locate_tool() {
  ask "/tools/$1/platforms/$(print_platform)/$2"
  [ "$status" = 200 ] || { problem "cannot install $1 $2: $(reason)"; return 1; }
  located=$answer
}

# Prints the path of a program among the paths in $2: that with the name $1, or else that with the platform after the
# name, as in terragrunt_linux_amd64.
find_member() {
  for member in $2; do
    if [ "${member##*/}" = "$1" ]; then printf '%s' "$member"; return; fi
  done
  platform=$(print_platform)
  for member in $2; do
    case ${member##*/} in "$1"[-_.]"${platform%_*}"[-_.]"${platform#*_}") printf '%s' "$member"; return ;; esac
  done
}

# Arguments: the zip, and the directory for its files.
unpack_zip() {
  if has unzip; then unzip -q "$1" -d "$2"
  elif has busybox; then busybox unzip -q "$1" -d "$2"
  elif has python3; then python3 -I -m zipfile -e "$1" "$2" # -I: import nothing from the working directory
  else say 'unpacking a zip needs unzip, busybox or python3'; return 1; fi >&2
}

# Prints the files of an unpacked zip that may be its program, those at the top first.
list_unpacked() (
  set +f
  for file in "$scratch/unpacked"/* "$scratch/unpacked"/*/* "$scratch/unpacked"/*/bin/*; do
    if [ -f "$file" ] && [ ! -L "$file" ]; then printf '%s\n' "$file"; fi
  done
)

# Prints the program of a name that is in a download. A download that is no archive is the program itself.
print_program() {
  case $1 in
    *.zip)
      rm -rf "$scratch/unpacked"
      unpack_zip "$scratch/download" "$scratch/unpacked" || fail "cannot unpack $1"
      member=$(find_member "$2" "$(list_unpacked)")
      if [ -n "$member" ]; then cat "$member"; return; fi
      ;;
    *.tar.gz | *.tgz | *.tar.xz | *.tar.bz2)
      case $1 in *gz) compression=-z ;; *xz) compression=-J ;; *) compression=-j ;; esac
      members=$(tar -t $compression -f "$scratch/download") || fail "cannot unpack $1"
      member=$(find_member "$2" "$members")
      if [ -n "$member" ]; then tar -xO $compression -f "$scratch/download" -- "$member"; return; fi
      ;;
    *) cat "$scratch/download"; return ;;
  esac
  fail "$1 has no program with the name $2"
}

# Makes a directory and those above it, so that --undo removes them.
make_directory() {
  [ ! -d "$1/" ] || return 0
  make_directory "${1%/*}"
  record directory "$1"
  [ -d "$1" ] || mkdir "$1"
}

# Requests $path of the mirror into a file, or prints the reason for a failure to stderr. Arguments: the file, and
# options for curl.
request_file() {
  saved=$1
  shift
  status=$(request --max-time 900 -o "$saved" -w '%{http_code}' "$@" "$URL$path") || return 1
  case $status in 200 | 206 | 307) return 0 ;; esac
  answer=$(head -c 4000 "$saved")
  reason >&2
  return 1
}

# Downloads $path into a file, and compares it with $digest. The mirror has compared that with the publisher's checksums.
download_file() {
  # curl does not pass the token on when a redirect leads to another host, such as the mirror's bucket.
  # That host may have any CA.
  (ca_file=${AUTHORITY:+$scratch/ca-bundle.pem} && request_file "$1" -L) || return 1
  [ "$(print_sha256 "$1")" = "$digest" ] || { say "${path##*/} does not have the SHA-256 that the mirror names"; return 1; }
}

install_downloads() {
  for line in $downloads; do
    IFS=' ' read -r kind version digest path destination <<LINE
$line
LINE
    name=${destination##*/}
    if [ "$kind" = plugin ] && { [ -e "$destination" ] || [ -L "$destination" ]; }; then
      say "kept $name $version, which is installed already" # as tflint --init does
      continue
    fi
    if [ -n "$is_dry" ]; then say "would install $name $version as $destination"; continue; fi
    failure=$(download_file "$scratch/download" 2>&1) || fail "cannot install $name $version: $failure"
    print_program "${path##*/}" "$name" >"$scratch/program"
    [ -s "$scratch/program" ] || fail "$name in ${path##*/} is empty, or a link"
    chmod 700 "$scratch/program"

    others=$(list_installed | while IFS= read -r entry; do [ "${entry#* }" = "$destination" ] || printf '%s\n' "$entry"; done)
    write "$directory/installed" "$others${others:+$NEWLINE}$(print_sha256 "$scratch/program") $destination"
    make_directory "${destination%/*}"
    record file "$destination"
    # A move from another file system is not atomic, and tflint would keep half a plugin.
    rm -f "$destination.new"
    mv "$scratch/program" "$destination.new"
    mv -f "$destination.new" "$destination"
    say "installed $name $version"
  done
}

# Prints SHA256 PATH for each file that has been installed.
list_installed() { [ ! -f "$directory/installed" ] || cat "$directory/installed"; }

# Whether a directory of the set-up has files from this run or from an earlier one.
is_used() { contains "$downloads" " $directory/$1/" || [ -d "$directory/$1" ]; }

check_installed() {
  for entry in $(list_installed); do
    path=${entry#* }
    name=${path##*/}
    if [ ! -x "$path" ] || [ "$(print_sha256 "$path")" != "${entry%% *}" ]; then
      problem "$path is missing, or has changed since it was installed. Remove it, and run the set-up with --install."
    elif [ "$path" = "$directory/bin/$name" ] && [ "$(command -v "$name" || :)" != "$path" ]; then
      variable_problem PATH "PATH does not lead $name to $path."
    elif contains "$path" "$directory/tflint-plugins/" && [ "${TFLINT_PLUGIN_DIR:-}" != "$directory/tflint-plugins" ]; then
      variable_problem tflint "tflint does not find $name, because TFLINT_PLUGIN_DIR is not $directory/tflint-plugins."
    fi
  done
}
