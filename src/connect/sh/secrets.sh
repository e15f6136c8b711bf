# Removes secrets from the files that are sent to the mirror. test/support/tool-secrets-table.ts has the cases.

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
      sub(/[?].*/, "", key)
      if (key ~ /^tools\.[-A-Za-z0-9_.:\/@+]+$/ && (isQuoted || key !~ /\..*\./)) name = substr(key, 7)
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
  LC_ALL=C tr -d '\000' | LC_ALL=C awk -v format="$1" '
    function take(size) { token = substr(rest, 1, size); rest = substr(rest, size + 1); return token }
    # A path has a line for each block type, label, argument and value that leads to a token.
    function mask(placeholder,  name) {
      name = token; gsub(/"/, "", name); path = path "\n" name
      if (token ~ /^(true|false|null|for|in|if)$/) return token
      if (index(token, "${")) return placeholder
      if (path ~ /^\nplugin(\n[^\n]*(\nsource(\n[^@\n]*)?|\n(version|enabled)(\n[^\n]*)?)?)?$/) return token
      return path ~ /^\n(config(\nplugin_dir(\n[^\n]*)?)?|tflint(\nrequired_version(\n[^\n]*)?)?)$/ ? token : placeholder
    }
    NR == 1 && format != ".tflint.json" && /\r[^\r]/ { print "\r "; exit } # send only a CR, for which the mirror has an error message
    { gsub(/\r/, "") }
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
