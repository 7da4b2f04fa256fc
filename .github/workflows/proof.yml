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
          go-version: "1.27"
          cache-dependency-path: "**/go.sum"
      # The tests run as root, with the runner's caches, which setup-go restores and saves.
      - if: matrix.part != 'kernels'
        run: >-
          sudo env "PATH=$PATH" "GOCACHE=$(go env GOCACHE)" "GOMODCACHE=$(go env GOMODCACHE)" CI=true
          make proof PART=${{ matrix.part }}
      # The kernels come from the apt sources of Debian 12, which the runner's Ubuntu lacks. Root needs SYS_PTRACE to
      # find the processes of another user. Git refuses to describe a checkout of another user, so Go must not ask it.
      - if: matrix.part == 'kernels'
        run: |
          docker run --rm --init --cap-add SYS_PTRACE --env CI=true --env GOFLAGS=-buildvcs=false \
            --volume "$PWD:/source" --workdir /source golang:1.27-bookworm make proof PART=kernels
      - if: matrix.part != 'kernels'
        run: sudo chown -R "$USER" "$(go env GOCACHE)" "$(go env GOMODCACHE)"
