# What --install asks for. The mirror reads the files and chooses the versions; POST /setup/tools describes its answer.

# Prints the [tools] of a mise.toml as lines of .tool-versions. Nothing else leaves the machine: [env] may have secrets.
print_mise_tools() {
  LC_ALL=C tr -cd '\t\r\n -~' <"$1" | tr '\r' '\n' | awk '
    function unquote(text) { gsub(/[ \t"\047]/, "", text); return text }
    closing { if (index($0, closing)) closing = ""; next }
    { line = $0; sub(/(^|[ \t])#.*/, "", line) }
    match(line, /=[ \t]*("""|\047\047\047)/) {
      closing = substr(line, RSTART + RLENGTH - 3, 3)
      if (index(substr($0, RSTART + RLENGTH), closing)) closing = ""
      next
    }
    !name && line ~ /^[ \t]*\[/ { table = unquote(line); gsub(/^\[+|\].*/, "", table); table = table "."; next }
    !name && line ~ /=/ {
      isQuoted = table == "tools." && line ~ /^[ \t]*["\047]/
      if (isQuoted) sub(/\[[^]"]*\]"/, "\"", line)
      key = table unquote(substr(line, 1, index(line, "=") - 1))
      line = substr(line, index(line, "=") + 1)
      sub(/\.version$/, "", key)
      if (key ~ /^tools\.[-A-Za-z0-9_.:\/]+$/ && (isQuoted || key !~ /\..*\./)) name = substr(key, 7)
    }
    !name || line ~ /^[ \t[]*$/ { next }
    line ~ /^[ \t[]*[{]/ { inTable = 1 }
    inTable {
      if (!sub(/^(.*[{, \t])?version[ \t]*=/, "", line)) { if (line !~ /[}][], \t]*$/) next; line = "\"latest\"" }
    }
    { print name, (match(line, /"[^"]+"|\047[^\047]+\047/) ? unquote(substr(line, RSTART, RLENGTH)) : "(empty-or-not-in-quotes)"); name = ""; inTable = 0 }'
}

# Prints a version file without comments, options, the user and query of URLs, templates, and what tools are built from.
print_versions() {
  to_end="[^$(printf '\r')]*" # a line may end with a carriage return alone
  LC_ALL=C tr -d '\000' | LC_ALL=C sed -E '1s/^[^ -~[:space:]]+//
    s/#'"$to_end"'//g; s/\[[-A-Za-z0-9_. ]+=[^]]*]?//g; s/[{][{%]'"$to_end"'/{{...}}/g
    s,://[^[:space:]]*@,://,g; s,(://[^[:space:]?]*)[^[:space:]]*,\1,g
    s/([[:space:]](path|ref|branch|tag|rev):)[^[:space:]]*/\1/g'
}

# Prints a configuration of tflint, which may have keys for a cloud, with placeholders for all words and strings but those
# that concern installing. Punctuation and line ends stay, so that a syntax error keeps its line. Argument: its format.
print_without_secrets() {
  LC_ALL=C tr -d '\000\r' | LC_ALL=C awk -v format="$1" '
    function take(size) { token = substr(rest, 1, size); rest = substr(rest, size + 1); return token }
    # A path has a line for each block type, label, argument and value that leads to a token.
    function mask(placeholder,  name) {
      name = token; gsub(/"/, "", name); path = path "\n" name
      if (token ~ /^(true|false|null|for|in|if)$/) return token
      if (index(token, "${")) return placeholder
      if (path ~ /^\nplugin(\n[^\n]*(\nsource(\n[^@\n]*)?|\n(version|enabled)(\n[^\n]*)?)?)?$/) return token
      return path ~ /^\n(config(\nplugin_dir(\n[^\n]*)?)?|tflint(\nrequired_version(\n[^\n]*)?)?)$/ ? token : placeholder
    }
    NR == 1 { sub(/^[^ -~]+/, "") }
    heredoc { if (NF == 1 && $1 == heredoc) heredoc = ""; print (heredoc ? "" : "EOT"); next }
    {
      if (format != ".tflint.json" && !inComment) path = opened[depth + 0]
      rest = $0; sent = ""
      while (rest != "") {
        if (inComment) {
          if (!index(rest, "*/")) break
          take(index(rest, "*/") + 1); inComment = 0; sent = sent "*/"
        } else if (rest ~ /^(#|\/\/)/) break
        else if (rest ~ /^\/\*/) { inComment = 1; sent = sent take(2) }
        else if (rest ~ /^<<-?[-A-Za-z0-9_]+$/) { heredoc = rest; sub(/^<<-?/, "", heredoc); sent = sent "<<-EOT"; break }
        else if (match(rest, /^"([$][{][^}]*[}]|[^"\\]|\\.)*"/)) { take(RLENGTH); sent = sent mask("\"(not sent)\"") }
        else if (rest ~ /^"/) { sent = sent "\""; break }
        else if (match(rest, /^[^][ \t"#{}(),=:?!<>&|+*\/%]+/)) { take(RLENGTH); sent = sent mask(token ~ /^[-0-9]/ ? "0" : "x" (++count)) }
        else {
          sent = sent take(1)
          if (index("{[", token)) opened[++depth] = path
          if (index("}]", token) && depth) depth--
          if (index("}],", token)) path = opened[depth + 0]
        }
      }
      print sent
    }'
}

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

# Reads the version files of a directory and of those above it, up to the top of the repository. The nearest counts.
read_version_files() {
  folder=$1
  while :; do
    for format in $VERSION_FILES; do
      file=${folder%/}/$format
      [ -f "$file" ] || continue
      [ -r "$file" ] || fail "cannot read $file"
      case $format in
        *.toml) format=.tool-versions && print_mise_tools "$file" | print_versions ;;
        *) print_versions <"$file" ;;
      esac >"$scratch/sent"
      ask_for_tools "$file" "$format"
      add_downloads "$file"
    done
    if [ -e "$folder/.git" ] || [ "$folder" = / ]; then return; fi
    folder=${folder%/*}
    folder=${folder:-/}
  done
}

# Prints the configurations of tflint in a directory and below it.
list_tflint_files() {
  has find || fail 'looking for .tflint.hcl needs find'
  find "$1/." -name "*$NEWLINE*" -prune -o \( -name '.tflint*.hcl' -o -name '.tflint*.json' \) -print \
    -o \( -name '.?*' -o -name node_modules \) -prune | sed 's|/\./|/|' | sort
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
    if contains "$NEWLINE$answer" "${NEWLINE}plugin "; then choose_plugin_directory "$file" "$folder" || continue; fi
    add_downloads "$file" "${plugins:-}" "${boundary:-}"
  done
}

# Sets $downloads, with a line KIND VERSION SHA256 URL_PATH DESTINATION for each file. Changes nothing.
plan_downloads() {
  destinations='' tflint_files='' folders='' named_tflint_file=''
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
    read_version_files "$project"
    tflint_files=$tflint_files$(list_tflint_files "$project")$NEWLINE
  done
  if [ -n "$folders" ] || is_listed "$destinations" "$directory/bin/tflint"; then
    case ${TFLINT_CONFIG_FILE:=} in '') ;; /*) named_tflint_file=$TFLINT_CONFIG_FILE ;; *) named_tflint_file=$PWD/$TFLINT_CONFIG_FILE ;; esac
    if [ -z "$folders$named_tflint_file" ] && [ -f .tflint.hcl ]; then tflint_files=$PWD/.tflint.hcl; fi
    # shellcheck disable=SC2086 # lists
    read_tflint_files $named_tflint_file $tflint_files
  fi
  [ "$problems" = 0 ] || fail 'nothing was changed, because not everything can be installed'
  [ -n "$destinations" ] || say 'warning: --install has found no version file and no .tflint.hcl that names something to install'
}
