// Package limits defines the time limits and thresholds by which a new binary is judged. It has only constants, so every
// layer may import it. Polling intervals, timeouts of single requests and sizes of stored data stay with their code.
//
//	trial.go        the defaults of upgrade.Config for a trial, its deadline and length, the leader's trial, replicas
//	observation.go  the time after a binary is accepted: crashes, bake time, retries
//	analysis.go     canary analysis: total failures, error rate, latency, content, resources, alarms
//
// The manual and the comments of upgrade.Config quote many of these numbers, and must change with them.
package limits
