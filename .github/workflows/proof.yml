name: Proof

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  proof:
    # A virtual machine, not a container: the tests mount disks and boot systemd.
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the tests build the released commits
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          cache: false # it saves the runner's cache, and the tests run as root
      - run: sudo env "PATH=$PATH" CI=true make proof
