// Package rule compares the traffic and resource usage of a new binary with those of the previous one. It reads no clock
// and does no I/O, so the simulation in its tests runs the same code as a server. docs/canary.md states the rule.
//
// Each process keeps a [History], and passes its [Baseline] to the next binary. That one feeds a [Judge] once a second.
//
// Evidence is counted in seconds and in windows, never in requests. Failures come in bursts, so a test that treats
// requests as independent raises more false alarms the more traffic there is.
//
// Only the absence of successful responses can fail a binary, because a client can add failures but can hardly remove
// the successes of other clients.
//
//	history.go    collecting a baseline; shapes.go finds the variables in its routes
//	baseline.go   what is stored, with the profile.go of each route
//	judge.go      the comparison, and when a trial has its evidence
//	routes.go     routes that only fail, reject or send empty bodies; drought.go is the test
//	windows.go    error rate and latency
//	resources.go  heap, goroutines, descriptors and CPU
//	entries.go    results of applying the replicated log
package rule
