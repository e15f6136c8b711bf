# What the clients read

# Prints the files that tofu, terraform or terragrunt reads. Of two blocks for one host, the later one counts.
list_cli_files() (
  main=${TF_CLI_CONFIG_FILE:-${TERRAFORM_CONFIG:-}}
  if [ -n "$main" ]; then set -- "$main"; else
    main=$HOME/.terraformrc
    folder=$HOME/.terraform.d
    if [ "$1" = tofu ]; then
      if [ -e "$HOME/.tofurc" ]; then main=$HOME/.tofurc; fi
      if [ -n "${XDG_CONFIG_HOME:-}" ] && [ ! -e "$main" ]; then main=$XDG_CONFIG_HOME/opentofu/tofurc; fi
      if [ -n "${XDG_CONFIG_HOME:-}" ] && [ ! -e "$folder" ]; then folder=$XDG_CONFIG_HOME/opentofu; fi
    fi
    LC_ALL=C
    set +f
    set -- "$main"
    for file in "$folder"/* "$folder"/.*; do
      case $file in *.tfrc | *.tfrc.json) set -- "$@" "$file" ;; esac
    done
  fi
  for file; do if [ -f "$file" ]; then printf '%s\n' "$file"; fi; done
)

# Prints a configuration file in the syntax of HCL, whichever it has.
print_as_hcl() {
  if [ "$(tr -d ' \t\r\n' <"$1" | cut -c1)" != '{' ]; then cat "$1" && echo; return; fi
  # { "credentials": { "HOST": { "token": "..." } } } becomes credentials "HOST" { "token" = "..." }.
  awk '
    { text = text $0 "\n" }
    END {
      while (match(text, /"([^"\\]|\\.)*"|[][{}:,]|[^][{}:," \t\r\n]+/)) {
        item = substr(text, RSTART, RLENGTH)
        text = substr(text, RSTART + RLENGTH)
        if (item == "}" || item == "]") depth--
        if (depth == 1 && item ~ /^"/ && last != ":") {
          type = substr(item, 2, length(item) - 2)
          isLabelled = type ~ /^(credentials|credentials_helper|host|oci_credentials)$/
          if (!isLabelled) printf "\n%s", type
        } else if (isLabelled && depth <= 2) {
          if (item ~ /^"/) printf "\n%s %s", type, item
          else if (depth == 2 && (item == "{" || item == "}")) printf " %s", item
        } else if (depth > 1 || (depth == 1 && item != ",")) printf " %s", (item == ":" ? "=" : item)
        if (item == "{" || item == "[") depth++
        last = item
      }
      print ""
    }' "$1"
}

print_without_comments() { print_as_hcl "$1" | sed -E '/^[[:space:]]*(#|\/\/)/d; /^[[:space:]]*\/\*.*\*\//d; /^[[:space:]]*\/\*/,/\*\//d'; }

# Prints the last file of a client that has a text, spaces aside.
find_cli_file() {
  found=
  for cli_file in $(list_cli_files "$1"); do
    if contains "$(print_without_comments "$cli_file" | tr -d ' \t')" "$2"; then found=$cli_file; fi
  done
  printf '%s' "$found"
}

# Prints the CA bundle that programs trust without this set-up.
find_system_bundle() {
  bundle=${SSL_CERT_FILE:-}
  if [ "$bundle" = "$directory/ca-bundle.pem" ]; then bundle=$(cat "$directory/ca-source" 2>/dev/null || :); fi
  for bundle in "$bundle" /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem; do
    if [ -f "$bundle" ]; then printf '%s' "$bundle"; return; fi
  done
}
