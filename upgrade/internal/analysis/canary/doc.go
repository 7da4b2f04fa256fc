// Package canary runs canary analysis on one member: it compares the responses of a new binary with those of the
// previous one. Package rule implements the comparison, package decide determines how a run reacts, and
// docs/reference/canary.md is the manual.
//
// Every process collects a baseline, and writes it to the journal before it restarts for an upgrade. From then on, the
// journal gives each process on the machine one of two roles:
//
//   - The new binary compares itself with the baseline. During its trial, the analysis can extend the trial or cause a
//     rollback. Afterwards it reports degradation, for as long as the binary is observed or degraded. It also reports
//     the total failure of a binary that was accepted unjudged ([Analyzer.Unserved]), which package bake may roll back.
//   - The previous binary, if it is restored, reports the result of the new one. It also compares itself with its own
//     baseline. If it fails too, the release was not at fault, and is excused.
//
// Package integrity adds its findings about the replica, and package successor applies the same rule to a new leader.
//
// A binary that a rollback run has restored takes the role of the new one, but is judged only for total failure, and is
// never rolled back for it. One that replaces a release under an alarm has a second baseline: see last_good.go.
//
// A member that catches up, and a run that skips the canary-analysis check, get no baseline, and are not judged.
//
// # Files
//
//	analyzer.go                  sampling the traffic
//	baseline_for_next_binary.go  the baseline for the next binary
//	comparison.go                starting, feeding and ending a comparison
//	consequences.go              the findings for package response
//	without_baseline.go          routes that only fail, if the previous binary had no traffic
//	verdict.go                   the verdict that the member reports
//	log_worst_route.go           logging the route that regressed most
//	trial_length.go              how long the analysis prolongs a trial
//	last_good.go                 the second comparison, with the last good version
//	leader_traffic.go            members that lead, or have led
//	replica_findings.go          findings about the replicated log
//	unfit_to_serve.go            whether requests fail or hang, which a restart needs to know
//	resource_usage.go            sampling the resource usage
//	timeline.go                  recent request counts, for display
package canary
