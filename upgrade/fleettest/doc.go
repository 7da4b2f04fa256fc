// Package fleettest tests implementations of [upgrade.Fleet], and provides [Memory], an in-memory fleet for other
// tests.
//
// [TestFleet] and [TestOutage] define the contract, with one subtest for each clause. Call them from a test in the
// implementation's package.
//
// # Timing
//
// The clauses wait in real time for missed heartbeats and evictions, so configure the backend with short intervals: a
// heartbeat about every 100 milliseconds, unhealthy after less than a second without one, and evicted after two to
// three seconds. Calls to an unreachable backend should fail within a few seconds.
//
// Each expected event may take up to 30 seconds. A clause that could fail because the whole machine pauses is tried up
// to three times, each time on a new fleet.
//
// # Untested requirements
//
// Three requirements cannot be observed from outside, so the backend's author must verify them: no revision is issued
// twice after lost writes, Members responds from memory, and an idle member costs only its heartbeat.
package fleettest
