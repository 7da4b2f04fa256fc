## check: run all checks that must pass before a merge (as root with CI=true, installs the tools)
check:
	.ci/run

## test: run the quick tests
test:
	go test ./...

## proof: run all scenarios, matrices and repetitions, or one PART of them (CONTRIBUTING.md)
proof:
	.ci/proof $(PART)

## soak: simulate upgrades with new seeds for SOAK (1h); a failure prints its seed
SOAK ?= 1h
soak:
	go test ./upgrade/internal/enginetest/simtest -run TestSoak -v -timeout 0 -simtest.soak=$(SOAK)

## fuzz: fuzz the parsers of archives and records, for FUZZTIME (10m) each
FUZZTIME ?= 10m
fuzz:
	@internal/testsupport/fuzz.sh $(FUZZTIME)

## demo: upgrade a real standalone server
demo:
	go run ./examples/server demo

## bench: benchmark a server and a cluster against their baselines (bench/README.md)
bench:
	cd bench && go test -run '^$$' -bench . -benchtime 1x -timeout 60m

## help: list the targets
help:
	@sed -n 's/^## //p' Makefile

.PHONY: check test proof soak fuzz demo bench help
