// Package requests carries out the requests of operators. The methods of upgrade.Orchestrator document their contracts,
// and call the [Handler] method of the same name. Package rolling handles restarts and drains.
//
// A request changes the cluster only by writing the record. The control loops of the members do the rest.
//
//	check.go, check_*.go       the checks of the machines, of the cluster, of a run in progress and of an older version
//	plan.go                    the preview of an upgrade
//	stage.go, stage_*.go       uploads, and whether one may proceed
//	fetch_by_wave.go           staging and checks when members fetch the release wave by wave
//	start_and_retry.go         when a run may be started or retried
//	start_run.go               what a start, a retry and a rollback share, with new_run.go and check_before_run.go
//	forget_members.go          excluding a member from a run in progress
//	rollback.go, rollback_*.go the target of a rollback, the members that take part, and its preview
//	pause_and_resume.go, cancel_and_unstage.go, commit.go
//	                           steering and ending a run
//	status.go, status_*.go     members, next actions, failed output, and the status in an outage (see quorum_loss.go)
//	late_rollback.go           a local rollback that an operator has dealt with
//	health_check.go            the answer to a load balancer
package requests
