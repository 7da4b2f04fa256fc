name: Proof

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-24.04
    outputs:
      list: ${{ steps.parts.outputs.list }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: parts
        run: echo "list=$(.ci/proof --list | jq -Rc 'split(" ")')" >>"$GITHUB_OUTPUT"

  proof:
    needs: parts
    # A virtual machine, not a container: the tests mount disks and boot systemd.
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.list) }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the tests build the released commits
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          cache-dependency-path: "**/go.sum"
      # The tests run as root, with the runner's caches, which setup-go restores and saves.
      - run: >-
          sudo env "PATH=$PATH" "GOCACHE=$(go env GOCACHE)" "GOMODCACHE=$(go env GOMODCACHE)" CI=true
          make proof PART=${{ matrix.part }}
      - run: sudo chown -R "$USER" "$(go env GOCACHE)" "$(go env GOMODCACHE)"
