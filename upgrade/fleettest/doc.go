// Package fleettest tests implementations of upgrade.Fleet, and has a fleet in memory for the tests of what uses one.
//
// TestFleet and TestOutage are the definition of the contract. Call them from a test of the implementation's own
// package.
//
// # Timing
//
// The clauses wait for real silences and evictions, so give the backend short times: a heartbeat about every 100
// milliseconds, not healthy after a silence of less than a second, and evicted after two to three seconds. Its calls
// should give up on a backend that is away within a few seconds.
//
// What must come about is given 30 seconds. A clause that a pause of the whole machine could fail is tried up to three
// times, each time on a new fleet.
//
// # What is not tested
//
// That no revision is issued twice after the backend has lost writes, that Members answers from memory, and what an idle
// member costs, cannot be seen from outside. These are up to the author of the backend.
package fleettest
