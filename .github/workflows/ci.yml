name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    # A virtual machine, not a container: the tests mount disks and boot systemd.
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the tests build the released commits
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      # The tests run as root, with the runner's caches, which setup-go restores and saves.
      - run: sudo env "PATH=$PATH" "GOCACHE=$(go env GOCACHE)" "GOMODCACHE=$(go env GOMODCACHE)" CI=true .ci/run
      - run: sudo chown -R "$USER" "$(go env GOCACHE)" "$(go env GOMODCACHE)"

  newest-go:
    # The quick tier with the version of Go that a new user installs.
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: stable
          check-latest: true
      - run: go test -count=1 ./... # Go's test cache misses changes in the binaries that tests build

  advisories:
    # No version in go.mod may have a vulnerability that our code reaches.
    # This needs Go's vulnerability database, so it is not a step of .ci/run.
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true # govulncheck also reports on the standard library
      - run: go build -C .ci -o "$RUNNER_TEMP/" golang.org/x/vuln/cmd/govulncheck
      - run: for system in linux darwin windows; do GOOS=$system "$RUNNER_TEMP/govulncheck" ./...; done
