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
package rule
