# The set-up for one job

set_up_job() {
  for name in url direct gitconfig env token netrc ca.pem ca-source ca-bundle.pem larder.tfrc bin; do
    if [ -e "$directory/$name" ] && [ ! -f "$directory/before.tfrc" ]; then fail "$directory/$name would be replaced. Give --job a new directory."; fi
  done
  announce "write the configuration and the variables into $directory" '' || return 0
  earlier=$(print_job_configuration)
  mkdir -p "$directory"
  write "$directory/before.tfrc" "$earlier"
  write_own_files
  write "$directory/larder.tfrc" "$earlier$NEWLINE$(print_cli_configuration)"
  # setup-terraform and setup-opentofu overwrite this file when they get a token. Then they had better fail.
  chmod 400 "$directory/larder.tfrc"
  if [ -n "$install" ]; then install_cli "${install%%@*}" "${install#*@}"; fi
  say "wrote the configuration and the variables into $directory"
  if [ -z "$is_github" ]; then cat "$directory/env"; return; fi
  if [ -n "$token" ]; then printf '::add-mask::%s\n' "$token"; fi
  printf '%s\n' "$variables" >>"$GITHUB_ENV"
  if [ -n "$install" ]; then printf '%s\n' "$directory/bin" >>"$GITHUB_PATH"; fi
}

# The mirror has verified the publisher's signature of SHA256SUMS. This verifies the download.
install_cli() {
  version=${2#v}
  case $version in '' | "$1" | latest)
    ask "/$1/"
    [ "$status" = 200 ] || fail "the mirror lists no releases of $1: $(reason)"
    version=$(printf '%s\n' "$answer" | sed -n 's|^<a href="\([0-9.]*\)/">.*|\1|p' | sed -n 1p)
    ;;
  esac
  case $version in '' | *[!0-9A-Za-z.+-]*) fail "\"$version\" is no version of $1. Name one exactly, such as $1@1.11.5." ;; esac
  case $(uname -m) in x86_64) processor=amd64 ;; aarch64) processor=arm64 ;; armv*) processor=arm ;; i?86) processor=386 ;; *) processor=$(uname -m) ;; esac
  archive=${1}_${version}_${system}_$processor.zip

  ask "/$1/$version/${1}_${version}_SHA256SUMS"
  [ "$status" = 200 ] || fail "cannot install $1 $version: $(reason)"
  sums=$answer
  # curl does not pass the token on when a redirect leads to another host, such as the mirror's bucket.
  request -fL --max-time 900 -o "$scratch/cli.zip" "$URL/$1/$version/$archive" || fail "cannot download $archive"
  if has sha256sum; then digest=$(sha256sum <"$scratch/cli.zip"); else digest=$(shasum -a 256 <"$scratch/cli.zip"); fi
  is_listed "$sums" "${digest%% *}  $archive" || fail "$archive does not have the digest that SHA256SUMS names"

  if has unzip; then unzip -q "$scratch/cli.zip" -d "$scratch/cli"
  elif has busybox; then busybox unzip -q "$scratch/cli.zip" -d "$scratch/cli"
  elif has python3; then python3 -m zipfile -e "$scratch/cli.zip" "$scratch/cli"
  else fail "unpacking $archive needs unzip, busybox or python3"; fi
  mkdir -p "$directory/bin"
  chmod 700 "$scratch/cli/$1"
  mv -f "$scratch/cli/$1" "$directory/bin/$1"
  say "installed $1 $version"
}
