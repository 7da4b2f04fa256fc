## check: everything that has to be green (formats, vets, builds, tests; as root it installs what it needs)
check:
	.ci/run

## test: the tests, as a user runs them
test:
	go test ./...

## proof: check, with every scenario, matrix and repetition that it leaves out
proof:
	.ci/run proof

## soak: simulated upgrades with fresh seeds, for SOAK (1h); what fails can be repeated by its seed
SOAK ?= 1h
soak:
	go test ./upgrade/upgradetest -run TestSoak -v -timeout 0 -upgradetest.soak=$(SOAK)

## fuzz: looks for input that breaks the readers of archives and records, for FUZZTIME (10m) each
FUZZTIME ?= 10m
fuzz:
	@internal/testsupport/fuzz.sh $(FUZZTIME)

## demo: one server upgrades itself, on real processes
demo:
	go run ./examples/server demo

## bench: the figures of one server and of a cluster, beside their yardsticks, as one table (bench/README.md)
bench:
	cd bench && go test -run '^$$' -bench . -benchtime 1x -timeout 60m

## help: this list
help:
	@sed -n 's/^## //p' Makefile

.PHONY: check test proof soak fuzz demo bench help
