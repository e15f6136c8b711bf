#!/bin/sh
{ # The shell reads up to the closing brace before it runs anything, so a download that breaks off does nothing.

usage() {
  cat <<'USAGE'
Connects OpenTofu, Terraform, git, Terragrunt and the version managers to a Larder mirror.

  curl -fsS https://MIRROR/setup.sh | sh -s -- [OPTIONS]

  --dry-run         say what would be written, and write nothing
  --check           only check that the clients reach the mirror, and name what overrides the set-up
  --no-check        do not check
  --undo            remove all that this script has written, except for the providers of --providers
  --direct PREFIX   let git reach these repositories itself, such as github.com/acme; case matters; may be repeated
  --job DIRECTORY   write only into this directory; DIRECTORY/env then has the variables
  --github          the same for a job of GitHub Actions, whose later steps get the variables
  --install TOOL    install a CLI or a tool, such as tofu@1.12.6 or tflint; the newest release without a version; may be repeated
  --install .       install what the version files of this directory name, and the plugins in its .tflint.hcl
  --providers DIRECTORY
                    make init fast: for each lock file in and below this directory, unpack the providers once for this
                    machine, and link them into .terraform; may be repeated. A job with bash links at each init instead
  --provider-cache DIRECTORY
                    where they are unpacked; default: LARDER_PROVIDER_CACHE, or larder/providers in XDG_CACHE_HOME or ~/.cache
  --provider-cache-size SIZE
                    the size limit of that directory, such as 500MB; default: LARDER_PROVIDER_CACHE_SIZE, or 10GB

  LARDER_TOKEN      the token for the mirror
  LARDER_ID_TOKEN   the OIDC token of a CI job, which is exchanged for a token that lasts for the job
USAGE
}

set -efu
set +axC # the user's options: an export or a trace would show the token, and noclobber would keep scratch files
unset CDPATH GREP_OPTIONS TAR_OPTIONS UNZIP UNZIPOPT

# The mirror fills these in. Lists have one item on each line.
URL='@URL@'
NEEDS_TOKEN='@NEEDS_TOKEN@'
TAKES_TOKEN='@TAKES_TOKEN@'               # also where only the company's own modules need one
HAS_LOGIN='@HAS_LOGIN@'
AUTHORITY='@AUTHORITY@'                   # the certificate of the mirror's own CA, if it has one
REGISTRIES='@REGISTRIES@'
TOKEN_REGISTRIES='@TOKEN_REGISTRIES@'     # those without a token of their own
UNKNOWN_REGISTRIES='@UNKNOWN_REGISTRIES@' # those whose other services are not known
MIRROR_HOSTS='@MIRROR_HOSTS@'             # the mirror's hostname, with its port and without
MIRROR_ALIASES='@MIRROR_ALIASES@'         # other hostnames that DNS leads to the mirror
HOST_BLOCKS='@HOST_BLOCKS@'
GIT_HOSTS='@GIT_HOSTS@'
GIT_REWRITES='@GIT_REWRITES@'
GIT_SECTION='@GIT_SECTION@'               # the header of git's settings for the mirror
# shellcheck disable=SC2016 # mise's replacements have $1
VARIABLES='@VARIABLES@'                   # NAME=VALUE
VERSION_FILES='@VERSION_FILES@'           # of two that name one tool, the first counts
TFLINT_FILES='@TFLINT_FILES@'
CACHES='@CACHES@'                         # directories that are not searched
CHECK_NAMESPACE='@CHECK_NAMESPACE@'
CHECK_MARK='@CHECK_MARK@'

NEWLINE='
'
IFS=$NEWLINE
BEGIN='# Larder: added by setup.sh, removed by setup.sh --undo'
END='# Larder: end'

. ./text.sh
. ./token.sh
. ./clients.sh
. ./files.sh
. ./rollback.sh
. ./changes.sh
. ./job.sh
. ./secrets.sh
. ./wanted.sh
. ./install.sh
. ./providers.sh
. ./provider_cache.sh
. ./wrappers.sh
. ./check.sh
. ./passed_checks.sh

# The options, and what they ask for

action=setup is_dry='' is_job='' is_github='' skips_check='' install='' downloads='' direct='' token='' terminal='' problems=0
rollback='' saved_paths='' saved_count=0 causes='' passed_check='' ca_file=''
HOME=${HOME:-/nonexistent}
directory=$HOME/.larder-setup
provider_folders='' wrapped_cli='' provider_cache_size=${LARDER_PROVIDER_CACHE_SIZE:-10GB}
provider_cache=${LARDER_PROVIDER_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/larder/providers}
while [ $# -gt 0 ]; do
  case $1 in --job | --install | --direct | --providers | --provider-cache | --provider-cache-size) [ -n "${2:-}" ] || fail "$1 needs a value; see --help" ;; esac
  case $1 in
    --check | --undo) [ "$action" = setup ] || fail 'use either --check or --undo'; action=${1#--} ;;
    --dry-run) is_dry=yes ;;
    --no-check) skips_check=yes ;;
    --direct) direct=$direct${direct:+$NEWLINE}${2%/}; shift ;;
    --job) is_job=yes directory=${2%/}; shift ;;
    # Of the runner's temporary directory, Docker actions always get _github_home.
    --github) is_job=yes is_github=yes directory=${RUNNER_TEMP:?is not set: --github is for GitHub Actions}/_github_home/larder ;;
    --install) install=$install$2$NEWLINE; shift ;;
    --providers) provider_folders=$provider_folders$2$NEWLINE; shift ;;
    --provider-cache) provider_cache=$2; shift ;;
    --provider-cache-size) provider_cache_size=$2; shift ;;
    --before) wrapped_cli=$2 real_cli=$3; shift 3; break ;; # for the wrappers: the CLI's name, its path and its arguments
    -h | --help) usage; exit ;;
    *) fail "unknown option ${1%%=*}; see --help" ;;
  esac
  shift
done
[ -z "$install" ] || [ "$action" = setup ] || fail "--install does not go with --$action"
[ -z "$provider_folders" ] || [ "$action" = setup ] || fail "--providers does not go with --$action"
case $action:$is_job in
  undo:yes) fail 'a job needs no --undo: remove its directory' ;;
  check:) directory=${LARDER_SETUP:-$directory} ;;
  setup:) [ -d "$HOME" ] || fail "the home directory $HOME does not exist; use --job DIRECTORY" ;;
esac
case $directory in *"$NEWLINE"*) fail 'the directory has a newline in its name' ;; /*) ;; *) directory=$PWD/$directory ;; esac
env_file=$(quote_for_sh "$directory/env")
system=$(uname -s | tr '[:upper:]' '[:lower:]')
case $system in mingw* | msys* | cygwin*) fail "on Windows, run this in PowerShell: irm $URL/setup.ps1 | iex" ;; esac
[ -z "$provider_folders" ] || validate_provider_options
wrappers=$directory/init-wrappers user_umask=$(umask)
remove_wrappers_from_path
umask 077

if [ "$action" = undo ]; then
  undo
  [ "$problems" = 0 ]
  exit
fi

for prefix in $direct; do
  is_listed "$GIT_HOSTS" "${prefix%%/*}" || fail "--direct $prefix does not begin with a git host of this mirror, such as github.com/acme"
done
if [ "$(cat "$directory/url" 2>/dev/null || :)" = "$URL" ]; then
  direct=$({ cat "$directory/direct" 2>/dev/null || :; printf '%s\n' "$direct"; } | sed '/^$/d' | sort -u)
fi

scratch=$(mktemp -d)
trap 'roll_back; rm -rf "$scratch"; [ -z "$terminal" ] || stty "$terminal" </dev/tty' EXIT
trap 'exit 130' HUP INT TERM
if [ -n "$AUTHORITY" ]; then
  system_bundle=$(find_system_bundle) ca_file=$scratch/ca-bundle.pem
  printf '%s\n' "$AUTHORITY" >"$scratch/ca.pem"
  { [ -z "$system_bundle" ] || cat "$system_bundle"; printf '\n%s\n' "$AUTHORITY"; } >"$ca_file"
fi

if [ -n "$wrapped_cli" ]; then
  # A program that reads the output of init -json may read stderr along with it.
  case " $* ${TF_CLI_ARGS:-} ${TF_CLI_ARGS_init:-} " in *'-json '*) exec 2>/dev/null ;; esac
  speed_up_init "$@"
  exit
fi
if [ "$action" = check ]; then
  check_mirror
  if [ -f "$directory/url" ] && [ ! -f "$directory/token" ]; then leave_git_alone_without_token; fi
  check
  exit
fi

[ -z "$provider_folders" ] || use_single_ca
find_token
if [ -n "$token" ] && [ -z "$skips_check" ]; then
  check_terragrunt_bypasses 2>"$scratch/bypasses"
  if [ "$problems" != 0 ]; then
    cat "$scratch/bypasses" >&2
    fail 'nothing was changed, because the token would leave the mirror. Mend this, or use --no-check.'
  fi
fi
[ -n "$token" ] || leave_git_alone_without_token
[ -z "$install" ] || plan_downloads
variables=$(list_variables)
if [ -n "$is_job" ]; then set_up_job; else set_up_home; fi
install_downloads
for registry in $UNKNOWN_REGISTRIES; do
  say "warning: the mirror could not ask $registry for its other services. If a cloud block uses it, run this again later."
done
# The CLIs need the token under the registry's name, and Terragrunt reads the same files.
if has terragrunt && [ -n "$NEEDS_TOKEN$token" ] && [ -n "$TOKEN_REGISTRIES" ]; then
  say "warning: for a source tfr://REGISTRY/..., Terragrunt sends your token to that registry itself. Write tfr:///... instead; --check in a repository finds such sources."
fi
if has mise && sets_variable MISE_AQUA_COSIGN; then
  say "note: mise no longer checks attestations and signatures by Sigstore for any tool, because the mirror has tools.miseVerifies: false. It still compares checksums."
fi

if [ -z "$is_dry$skips_check" ]; then
  # shellcheck source=/dev/null
  . "$directory/env"
  check
fi
[ "$problems" = 0 ] || exit 1
[ -z "$provider_folders" ] || speed_up_init # after the check, because a rollback does not remove links
[ -z "$is_dry" ] || exit 0
save_passed_check
[ -z "$is_job" ] || hand_over_variables
rollback=
[ -n "$is_job" ] || say "Open a new shell, or run: . $env_file${NEWLINE}To take it all back: sh $(quote_for_sh "$directory/setup.sh") --undo"
exit 0
}
