# What --install asks for. The mirror reads the files and chooses the versions; POST /setup/tools describes its answer.

# Sets $answer to what the mirror finds in $scratch/sent. Arguments: where that is from, and its format.
ask_for_tools() {
  ask "/setup/tools?format=$2" -H 'Content-Type: application/octet-stream' --data-binary "@$scratch/sent"
  [ "$status" = 200 ] || { problem "$1: $(reason)"; answer=; }
}

# Whether a new file would be outside of a directory, because of a link on its path. Arguments: the file, and the directory.
leads_out() {
  existing=${1%/*}
  while [ ! -e "$existing" ] && [ ! -L "$existing" ] && [ -n "$existing" ]; do existing=${existing%/*}; done
  existing=$(cd -P -- "$existing/" 2>/dev/null && pwd -P) || return 0
  top=$(cd -P -- "$2/" && pwd -P)
  case $existing/ in "${top%/}"/*) return 1 ;; esac
}

# Adds the lines in $answer to $downloads. The first line for a program counts.
# Arguments: where they are from, and for plugins the directory in which tflint looks and the one that they may not leave.
add_downloads() {
  for line in $answer; do
    IFS=' ' read -r kind name rest <<LINE
$line
LINE
    case $kind in
      plugin-dir) continue ;;
      plugin) destination=$2/$name ;;
      *) destination=$directory/bin/$name ;;
    esac
    if is_listed "$destinations" "$destination"; then continue; fi
    destinations=$destinations$NEWLINE$destination
    if [ "$kind" = plugin ] && [ -n "${3:-}" ] && [ ! -e "$destination" ] && leads_out "$destination" "$3"; then
      problem "$1: a link leads $destination out of the directory. To let the set-up write there, set TFLINT_PLUGIN_DIR to an absolute path."
      continue
    fi
    case $kind in
      cli) locate_cli "$name" "$rest" || continue ;;
      tool | plugin) locate_tool "${rest#* }" "${rest%% *}" || continue ;;
      note) say "note: $1: $rest"; continue ;;
      *) problem "$1: $rest"; continue ;;
    esac
    downloads=$downloads$kind\ $located\ $destination$NEWLINE
  done
}

# Prints the version files of one directory, the one that takes precedence first. Lock files are read with their
# configuration. Leaves out the files of environments that MISE_ENV does not name.
list_version_files() (
  environments=$(printf '%s\n' "${MISE_ENV:-}" | tr , '\n' | sed '1!G;h;$!d')
  for pattern in $VERSION_FILES; do
    case $pattern in
      *.lock) ;;
      *'.*.'*) for name in $environments; do printf '%s\n' "$1/${pattern%%\**}$name${pattern#*\*}"; done ;;
      *'/*.toml') (set +f && printf '%s\n' "$1/${pattern%/*}"/*.toml) | LC_ALL=C sort -r ;;
      *) printf '%s\n' "$1/$pattern" ;;
    esac
  done
)

# Prints each required_version of a module. Arguments: its directory, and the name of the version file.
print_required_versions() (
  case $2 in .opentofu-version) endings='tf tofu' ;; .terraform-version | .tfswitchrc) endings=tf ;; *) exit 0 ;; esac
  IFS=' '
  set +f
  for ending in $endings; do
    for module_file in "$1"/*."$ending" "$1"/*."$ending".json; do
      [ -f "$module_file" ] || continue
      echo
      LC_ALL=C sed -nE 's|^([^#/]*[^A-Za-z0-9_#/])?required_version"?[[:space:]]*[=:][[:space:]]*("[^"]*").*|required_version = \2|p' "$module_file"
    done
  done
)

# Prints the path of the lock file that belongs to a configuration file of mise.
print_lock_path() {
  case ${1%/*} in */conf.d) printf '%s\n' "${1%/conf.d/*}/mise.lock"; return ;; esac
  printf '%s/mise%s.lock\n' "${1%/*}" "$(printf '%s\n' "${1##*/}" | sed 's/\.toml$//; s/^\.*[^.]*//')"
}

# Prints the tools of a configuration file of mise. As in mise, a locked version counts only while it matches.
# Arguments: that file, and its lock file.
print_locked_tools() {
  { [ ! -f "$2" ] || print_mise_tools "$2"; echo; print_mise_tools "$1"; } | awk '
    !isPastLock { if (NF) locked[$1] = locked[$1] " " $2; else isPastLock = 1; next }
    {
      prefix = $2; sub(/^prefix:/, "", prefix)
      count = split(locked[$1], versions, " ")
      for (i = count; i > 0; i--) if (prefix == "latest" || index(versions[i] ".", prefix ".") == 1) $2 = versions[i]
      print
    }'
}

# Reads the version files of a directory and of those above it, up to the top of the repository. The nearest counts.
read_version_files() {
  folder=$1
  while :; do
    for file in $(list_version_files "${folder%/}"); do
      [ -f "$file" ] || continue
      format=${file##*/} read_files=$read_files$NEWLINE$file
      [ -r "$file" ] || fail "cannot read $file"
      case $format in
        *.toml)
          lock=$(print_lock_path "$file")
          format=.tool-versions read_files=$read_files$NEWLINE$lock
          print_locked_tools "$file" "$lock" | print_versions
          if grep -Eq '^[^#]*[[:space:].{,]tools[[:space:]]*[].=]|^tools[[:space:]]*[.=]' "$file"; then
            say "note: $file: only the table [tools] is read, so the tools of tasks are not installed. mise run installs them."
          fi
          ;;
        *) print_versions <"$file" ;;
      esac >"$scratch/sent"
      if grep -Eq '^[[:space:]]*(latest-allowed|min-required)' "$scratch/sent"; then print_required_versions "$1" "$format" >>"$scratch/sent"; fi
      ask_for_tools "$file" "$format"
      add_downloads "$file"
    done
    if [ -e "$folder/.git" ] || [ "$folder" = / ]; then return; fi
    folder=${folder%/*}
    folder=${folder:-/}
  done
}

# Prints the files in a directory and below it that fit one of the patterns. Arguments: the directory, and the patterns.
find_files() {
  top=$1 patterns=$2
  set -- -name "*$NEWLINE*"
  for cache in $CACHES; do set -- "$@" -o -name "$cache"; done
  set -- \( "$@" \) -prune
  for pattern in $patterns; do
    case $pattern in */*) set -- "$@" -o -path "*/$pattern" -print ;; *) set -- "$@" -o -name "$pattern" -print ;; esac
  done
  find "$top/." "$@" | sed 's|/\./|/|' | sort
}

# Names the version files in a directory and below it that warm reads, but that do not count for this installation.
name_unread_files() {
  unread=$(for file in $(find_files "$1" "$VERSION_FILES"); do is_listed "$read_files" "$file" || printf '%s\n' "$file"; done)
  [ -z "$unread" ] || say "note: these files were not read, because they are for another directory or MISE_ENV:$NEWLINE$(indent "$unread")"
}

# Sets $plugins to the directory in which tflint looks, and $boundary to the working directory if $plugins is relative to that.
# Arguments: tflint's configuration file, and its working directory.
choose_plugin_directory() {
  plugins=$(printf '%s\n' "$answer" | sed -n 's/^plugin-dir //p')
  # shellcheck disable=SC2088 # as the file has it
  case ${plugins%/} in
    '' | "${TFLINT_PLUGIN_DIR:-}") plugins=${TFLINT_PLUGIN_DIR:-} ;;
    '~/.tflint.d/plugins') plugins=$HOME/.tflint.d/plugins ;;
    /* | '~'* | .. | ../* | */.. | */../*)
      problem "$1: plugin_dir leads out of the directory. To let the set-up write there, set TFLINT_PLUGIN_DIR to the same absolute path."
      return 1
      ;;
  esac
  if [ -z "$plugins" ] && [ -d "$2/.tflint.d/plugins" ]; then plugins=.tflint.d/plugins; fi
  boundary=
  case $plugins in '') plugins=$default_plugins ;; /*) ;; *) plugins=$2/${plugins#./} boundary=$2 ;; esac
}

read_tflint_files() {
  # TFLINT_PLUGIN_DIR hides all other directories, so a job gets its own only where those have no plugins.
  default_plugins=$HOME/.tflint.d/plugins
  if [ -n "$is_job" ] && [ ! -d "$default_plugins" ]; then default_plugins=$directory/tflint-plugins; fi
  for file; do
    if [ -d "${file%/*}/.tflint.d/plugins" ]; then default_plugins=$HOME/.tflint.d/plugins; fi
  done
  for file; do
    case $file in *.json) format=.tflint.json ;; *) format=.tflint.hcl ;; esac
    if [ ! -f "$file" ] || [ ! -r "$file" ]; then fail "cannot read $file"; fi
    has awk || fail "reading $file needs awk"
    print_without_secrets $format <"$file" >"$scratch/sent"
    ask_for_tools "$file" $format
    if [ "$file" = "$named_tflint_file" ]; then folder=$PWD; else folder=${file%/*}; fi
    folder=${folder%/.config} && folder=${folder%/.github/linters} # tflint runs above these, with --config
    if contains "$NEWLINE$answer" "${NEWLINE}plugin "; then choose_plugin_directory "$file" "$folder" || continue; fi
    add_downloads "$file" "${plugins:-}" "${boundary:-}"
  done
}

# Sets $downloads, with a line KIND VERSION SHA256 URL_PATH DESTINATION for each file. Changes nothing.
plan_downloads() {
  destinations='' tflint_files='' folders='' named_tflint_file='' read_files=''
  for wanted in $install; do
    case $wanted in
      .* | /*) folders=$folders$(cd -- "$wanted" 2>/dev/null && pwd)$NEWLINE || fail "--install $wanted: there is no such directory" ;;
      *)
        printf '%s' "$wanted" >"$scratch/sent"
        ask_for_tools "--install $wanted" argument
        add_downloads "--install $wanted"
        ;;
    esac
  done
  for project in $folders; do
    has find || fail "--install $project needs find"
    read_version_files "$project"
    tflint_files=$tflint_files$(find_files "$project" "$TFLINT_FILES")$NEWLINE
  done
  for project in $folders; do name_unread_files "$project"; done
  if [ -n "$folders" ] || is_listed "$destinations" "$directory/bin/tflint"; then
    case ${TFLINT_CONFIG_FILE:=} in '') ;; /*) named_tflint_file=$TFLINT_CONFIG_FILE ;; *) named_tflint_file=$PWD/$TFLINT_CONFIG_FILE ;; esac
    if [ -z "$folders$named_tflint_file" ] && [ -f .tflint.hcl ]; then tflint_files=$PWD/.tflint.hcl; fi
    # shellcheck disable=SC2086 # lists
    read_tflint_files $named_tflint_file $tflint_files
  fi
  [ "$problems" = 0 ] || fail 'nothing was changed, because not everything can be installed'
  [ -n "$destinations" ] || say 'warning: --install has found no version file and no .tflint.hcl that names something to install'
}
