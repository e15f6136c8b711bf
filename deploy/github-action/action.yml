name: Connect to Larder
description: Leads OpenTofu, Terraform, git and Terragrunt to a Larder mirror for the rest of the job, and installs CLIs, tools and tflint's plugins from it.

inputs:
  url:
    description: The address of the mirror, such as https://larder.corp.example.
    required: true
  install:
    description: What to install, separated by spaces. "." stands for what the version files and .tflint.hcl name. A CLI or a tool is named like tofu@1.12.6, or without a version for the newest release. By default nothing is installed.
    default: ""
  providers:
    description: Directories, separated by spaces. Providers are then unpacked once for the runner and linked into .terraform at each init, which makes init fast. "." stands for the whole repository. Check the repository out first. The variable LARDER_PROVIDER_CACHE names the directory that keeps them.
    default: ""
  token:
    description: 'A token for the mirror. By default the job sends its OIDC token, for which it needs "permissions: id-token: write".'
    default: ""
  audience:
    description: The audience of the OIDC token, if access.issuers does not name the mirror's address.
    default: ""
  ca-sha256:
    description: With the mirror's own CA, the SHA-256 of its file ca.pem. The page "Connect" has it.
    default: ""
  direct:
    description: Repositories that git goes on reaching itself, such as github.com/acme. Separate several with spaces.
    default: ""
  check:
    description: With false, the job does not check that the clients reach the mirror.
    default: "true"

runs:
  using: composite
  steps:
    - name: Connect to Larder
      shell: bash
      # Inputs reach the script as variables, so that they stay text.
      env:
        LARDER_URL: ${{ inputs.url }}
        LARDER_INSTALL: ${{ inputs.install }}
        LARDER_PROVIDERS: ${{ inputs.providers }}
        LARDER_TOKEN: ${{ inputs.token }}
        LARDER_AUDIENCE: ${{ inputs.audience }}
        LARDER_CA_SHA256: ${{ inputs.ca-sha256 }}
        LARDER_DIRECT: ${{ inputs.direct }}
        LARDER_CHECK: ${{ inputs.check }}
      run: |
        url=${LARDER_URL%/}
        case $url in https://?*) ;; *) echo '::error::The input "url" has to begin with https://'; exit 1 ;; esac
        download=$(mktemp -d "$RUNNER_TEMP/larder-download.XXXXXX")
        options=(--fail --silent --show-error --globoff --max-time 60 --retry 2)
        if [ -n "$LARDER_CA_SHA256" ]; then
          curl "${options[@]}" --insecure --output "$download/ca.pem" "$url/ca.pem"
          digest=$({ sha256sum 2>/dev/null || shasum -a 256; } <"$download/ca.pem")
          [ "${digest%% *}" = "$LARDER_CA_SHA256" ] || { echo '::error::The CA of the mirror does not have the digest in "ca-sha256"'; exit 1; }
          options+=(--cacert "$download/ca.pem")
        fi
        curl "${options[@]}" --output "$download/setup.sh" "$url/setup.sh"
        set -f -- --github
        for wanted in $LARDER_INSTALL; do set -- "$@" --install "$wanted"; done
        for folder in $LARDER_PROVIDERS; do set -- "$@" --providers "$folder"; done
        for prefix in $LARDER_DIRECT; do set -- "$@" --direct "$prefix"; done
        case $LARDER_CHECK in
          false | False | FALSE) set -- "$@" --no-check ;;
          true | True | TRUE | '') ;;
          *) echo '::error::The input "check" has to be true or false'; exit 1 ;;
        esac
        sh "$download/setup.sh" "$@"
