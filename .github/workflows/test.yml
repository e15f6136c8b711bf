name: Test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    # .ci/run installs Debian's packages. Its tests start systemd and containers, which needs root and --privileged.
    container:
      image: node:20-bookworm # the oldest that works; .ci/run also runs npm test with Node.js 24 and the newest
      options: --privileged --init
      volumes: [/tmp] # the tests mount overlay file systems there
    timeout-minutes: 90
    steps:
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
      - run: .ci/run
