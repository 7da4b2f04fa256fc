// Package rule compares the traffic and resource usage of a new binary with those of the previous one. It reads no
// clock and does no I/O, so the simulation in its tests runs the same code as a server. docs/canary.md states the rule.
//
// Each process keeps a [History], and passes its [Baseline] to the next binary, which feeds a [Judge] once a second.
//
// Evidence is counted in seconds and in windows, never in requests. Failures come in bursts, so a test that treats
// requests as independent raises more false alarms the more traffic there is. A failed second is one in which a route
// has requests, but no successful response and no open stream.
//
// Only the absence of successful responses can fail a binary, because a client can add failures but can hardly remove
// the successes of other clients.
//
//	history.go    collecting a baseline
//	variables.go  finding the variable segments in the paths of routes
//	baseline.go   the stored baseline
//	profile.go    the baseline of one route
//	judge.go      the comparison, and when a trial has enough evidence
//	routes.go     routes that only fail
//	changes.go    routes that only reject, have lost a habit or are slower
//	habits.go     what the responses of a route nearly always have
//	streak.go     the statistical test for a streak of failed seconds
//	windows.go    error rate and latency
//	resources.go  heap, goroutines, descriptors and CPU
//	entries.go    results of applying the replicated log
package rule
