# For a tag such as v1.2.3, this makes the files of a release and attaches them to a draft release on GitHub.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-24.04 # has docker, helm and gh
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
      - run: npm ci --ignore-scripts --no-audit --no-fund
      - run: npm run release -- --tag "$GITHUB_REF_NAME"
      - name: Start the image once
        run: |
          docker run --detach --publish 127.0.0.1:8443:8443 "larder:${GITHUB_REF_NAME#v}"
          curl --fail --insecure --max-time 5 --retry 30 --retry-delay 1 --retry-all-errors https://127.0.0.1:8443/readyz
      - name: Create a draft release
        run: gh release create "$GITHUB_REF_NAME" release/* --draft --verify-tag --notes 'See CHANGELOG.md for the changes.'
        env:
          GH_TOKEN: ${{ github.token }}
