// Package rule compares the traffic and resource usage of a new binary with those of the previous one. It reads no
// clock and does no I/O, so the simulation in its tests runs the same code as a server. docs/reference/canary.md states
// the rule.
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
// # Scores
//
// Requests are grouped into windows, and resources are sampled every 5 s. Each measure has a score, which gains 1 for a
// bad window and loses 2 for a good one. A binary is degraded from a score of 8 until all scores are back at 0.
//
// # Evidence for a changed route
//
//   - A route that only rejects needs as much evidence as a total failure. Also, the previous binary would meanwhile
//     have served the route in 5 separate seconds, or in 14 if it has worked since the restart. More requests do not
//     shorten that time.
//   - A slower route needs a score of 8. A window is bad only if its latency is also beyond the route's usual spread:
//     1.5 standard deviations of its logarithm.
//   - Lost content needs 8 inspected responses over 30 s, and none since the restart that had it.
//
// One response per route and second is inspected, chosen at random. Content is a habit of a route if three quarters of
// about the last 600 had it, and it has at least 10 points: a response with the content adds 1, up to 30, and any other
// subtracts 3. About the first 60 JSON keys of the first 4 KiB are tracked. Keys with more than two digits are taken
// for IDs, and count as one. Only what the inspected bytes prove is learned. Content is not lost if half of the
// responses were cut where it would have shown.
//
// # Files
//
//	baseline_recording.go  collecting a baseline
//	path_variables.go      finding the variable segments in the paths of routes
//	baseline.go            the stored baseline
//	route_profile.go       the baseline of one route
//	compare.go             the comparison
//	wait_for_traffic.go    when a trial has enough evidence
//	judge_routes.go        routes that only fail
//	all_requests_fail.go   a binary that serves no request successfully
//	second_try.go          stepping aside beside a standby
//	health_paths.go        health paths that fail
//	without_baseline.go    routes that only fail, if the previous binary had no traffic
//	port_unreachable.go    clients that cannot reach the application
//	stream_reconnects.go   streams whose clients fail to reconnect
//	added_routes.go        routes that the target of a rollback may lack
//	long_outages.go        routes that have failed for long, and that a rollback must restore
//	known_faults.go        faults that the previous binary is known to have had
//	accepted_findings.go   findings that an operator has accepted
//	changed_routes.go      routes that only reject, have lost a habit or are slower
//	lost_content.go        what the responses of a route nearly always have
//	empty_lists.go         the exception for one empty list
//	route_only_fails.go    the statistical test for a streak of failed seconds
//	error_rate_latency.go  error rate and latency
//	error_level.go         how high a raised error rate is
//	resource_leaks.go      heap, goroutines, descriptors and CPU
//	log_entries.go         results of applying the replicated log
package rule
