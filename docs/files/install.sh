#!/bin/sh
# Verifies and installs the newest stable release. Set site, platform and the last line for your product.
set -eu
site=https://example.com/kvd platform=linux/amd64 key=$PWD/release.pub
verify() { f=$1; shift; for s; do minisign -Vm "$f" -x "$s" -p "$key" && return; done; }   # any one signature
curl -fsSLO "$site/kvd.feed"
sed '/^untrusted comment: /,$d' kvd.feed > feed.json
sed -n '/^untrusted comment: /,$p' kvd.feed | split -l 4 - signature.
verify feed.json signature.*
jq -e --arg p "$platform" 'select(.product == "kvd" and (.expires | fromdate) > now) | first(.releases[]
  | select((.channels | index("stable")) and (.paused or .withdrawn | not))
  | .archives[] | select(.platforms | index($p)))' feed.json > archive.json
curl -fsSLo kvd.zip "$site/$(jq -r .path archive.json)" || curl -fsSLo kvd.zip "$(jq -r .url archive.json)"
echo "$(jq -r .sha256 archive.json)  kvd.zip" | sha256sum -c
unzip -q kvd.zip -d release
cd release
verify sha256sums sha256sums*.minisig
grep " bin/$platform/kvd$" sha256sums | sha256sum -c
install -m 755 "bin/$platform/kvd" /opt/kvd/kvd   # a directory that the server can write
