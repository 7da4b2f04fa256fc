#!/usr/bin/env bash
# Runs each fuzz target of the module for a duration or a number of inputs: internal/testsupport/fuzz.sh 10m, or 50000x.
# A failing input is saved in the package's testdata, where ordinary test runs pick it up.
set -euo pipefail
cd "$(dirname "$0")/../.."
time=${1:?give the duration per target, such as 10m}

found=0
while IFS=: read -r file name; do
	package=./$(dirname "$file")
	printf '\n== %s %s\n' "$package" "$name"
	# Without a limit, minimizing new inputs would take most of the time.
	go test "$package" -run '^$' -fuzz "^$name\$" -fuzztime "$time" -fuzzminimizetime 20x
	found=$((found + 1))
done < <(git grep -oE '^func Fuzz[A-Za-z0-9]+' -- '*_test.go' | sed 's/:func /:/')
[ $found -gt 0 ]
