# Leads OpenTofu, Terraform, git and Terragrunt to a Larder mirror in each job that has "extends: .larder", and installs
# tools from it. The job's image needs sh and curl. A job with a before_script of its own begins that with
# "!reference [.larder, before_script]". The masked variable LARDER_TOKEN, if there is one, replaces the job's OIDC token.
spec:
  inputs:
    url:
      description: The address of the mirror, such as https://larder.corp.example, without a slash at the end.
      regex: ^https://[^"\\$]*[^"\\$/]$
    install:
      description: What to install, separated by spaces. "." stands for what the version files and .tflint.hcl name. A CLI or a tool is named like tofu@1.12.6, or without a version for the newest release. By default nothing is installed.
      default: ""
    providers:
      description: Directories, separated by spaces. Providers are then unpacked once for the runner and linked into .terraform at each init, which makes init fast. "." stands for the whole repository. The variable LARDER_PROVIDER_CACHE names the directory that keeps them.
      default: ""
    ca-sha256:
      description: With the mirror's own CA, the SHA-256 of its file ca.pem. The page "Connect" has it.
      default: ""
    direct:
      description: Repositories that git goes on reaching itself, such as github.com/acme. Separate several with spaces.
      default: ""
    check:
      description: With "false", the job does not check that the clients reach the mirror.
      options: ["true", "false"]
      default: "true"
---
.larder:
  # For another audience than the mirror's address, repeat this in the job.
  id_tokens:
    LARDER_ID_TOKEN:
      aud: $[[ inputs.url ]]
  # Inputs reach the script as variables, so that they stay text.
  variables:
    LARDER_URL: $[[ inputs.url ]]
    LARDER_INSTALL: $[[ inputs.install ]]
    LARDER_PROVIDERS: $[[ inputs.providers ]]
    LARDER_CA_SHA256: $[[ inputs.ca-sha256 ]]
    LARDER_DIRECT: $[[ inputs.direct ]]
    LARDER_CHECK: $[[ inputs.check ]]
  before_script:
    - |
      larder_directory=$(mktemp -d)
      (
        set -ef -- --fail --silent --show-error --globoff --max-time 60 --retry 2
        if [ -n "${LARDER_CA_SHA256:-}" ]; then
          curl "$@" --insecure --output "$larder_directory/ca.pem" "$LARDER_URL/ca.pem"
          digest=$({ sha256sum 2>/dev/null || shasum -a 256; } <"$larder_directory/ca.pem")
          [ "${digest%% *}" = "$LARDER_CA_SHA256" ] || { echo 'The CA of the mirror does not have the digest in "ca-sha256"' >&2; exit 1; }
          set -- "$@" --cacert "$larder_directory/ca.pem"
        fi
        curl "$@" --output "$larder_directory/setup.sh" "$LARDER_URL/setup.sh"
        set -- --job "$larder_directory/job"
        for wanted in ${LARDER_INSTALL:-}; do set -- "$@" --install "$wanted"; done
        for folder in ${LARDER_PROVIDERS:-}; do set -- "$@" --providers "$folder"; done
        for prefix in ${LARDER_DIRECT:-}; do set -- "$@" --direct "$prefix"; done
        [ "${LARDER_CHECK:-}" != false ] || set -- "$@" --no-check
        sh "$larder_directory/setup.sh" "$@" >/dev/null
      )
      . "$larder_directory/job/env"
