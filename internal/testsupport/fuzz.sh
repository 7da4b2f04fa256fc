#!/usr/bin/env bash
# Fuzzes every target of the module for a time, one after the other: internal/testsupport/fuzz.sh 10m.
# What it finds is kept as a seed in the package's testdata, and fails every test from then on.
set -euo pipefail
cd "$(dirname "$0")/../.."
time=${1:?for how long each, 10m say}

found=0
while IFS=: read -r file name; do
	package=./$(dirname "$file")
	printf '\n== %s %s\n' "$package" "$name"
	# To minimise each new input takes most of the time, if it may.
	go test "$package" -run '^$' -fuzz "^$name\$" -fuzztime "$time" -fuzzminimizetime 20x
	found=$((found + 1))
done < <(git grep -oE '^func Fuzz[A-Za-z0-9]+' -- '*_test.go' | sed 's/:func /:/')
[ $found -gt 0 ]
