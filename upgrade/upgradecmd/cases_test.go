package upgradecmd

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// cancelledByOther scripts a cancellation by another operator.
func cancelledByOther(s *script) {
	s.Begin.After = ""
	s.AtOnce = s.Remove
}

// upgradedAll returns the members' state after a finished run.
func upgradedAll() map[string]map[string]any {
	all := map[string]map[string]any{}
	for _, id := range []string{"m1", "m2", "m3"} {
		all[id] = map[string]any{"version": "4.12.0", "healthy": true}
	}
	return all
}

func refuseStart(s *script) {
	s.Refuse = map[string]httpapi.Error{"run": {
		Model: "system", Key: "upgrade", Type: string(upgrade.NotReady), Code: 409,
		Messages: []string{"the new binary does not start: exec format error"},
		Reason:   "ProbeFailed", Member: "m1", Gate: "A", Until: begun.Add(time.Hour),
		Checks: []api.Check{{ID: "program-starts", Member: "m1", Severity: api.Blocker, Result: api.Fail,
			Title: "The new binary was started once, and ended.", Seen: "exec \x1b[31mformat\x1b[0m error\x07",
			Why: "it would not serve", Fix: api.Fix{Text: "pack a binary for linux/amd64"}}},
	}}
}

// refuseProbe scripts a refused start in the server's wording, where the remedy is the fix of the failed check.
func refuseProbe(s *script) {
	fix := "Mend what its last words say. Then upgrade with the new archive."
	s.Refuse = map[string]httpapi.Error{"run": {
		Model: "system", Key: "upgrade", Type: string(upgrade.NotReady), Code: 409,
		Messages: []string{"new-program-starts on m1: The new binary does not start on this machine (exit status 1)"},
		Reason:   "PrerequisiteFailed", Member: "m1", Remedy: fix,
		Checks: []api.Check{{ID: "new-program-starts", Member: "m1", Severity: api.Blocker, Result: api.Fail,
			Title: "The new binary does not start on this machine.", Seen: "exit status 1", Fix: api.Fix{Text: fix}}},
	}}
}

func denyStage(s *script) {
	s.Refuse = map[string]httpapi.Error{"stage": {
		Model: "system", Key: "upgrade", Type: string(upgrade.Untrusted), Code: 403,
		Messages: []string{"the archive is signed by 0000000000000001, which is not trusted here"},
		Reason:   "UnknownKey", Remedy: "sign it with a key that is trusted, or add that key on the server",
	}}
}

func unknownToken(s *script) {
	s.Refuse = map[string]httpapi.Error{"unstage": {
		Model: "system", Key: "upgrade", Type: string(upgrade.Forbidden), Code: 401,
		Messages: []string{"the token has expired"}, Reason: httpapi.ReasonUnauthenticated,
		Remedy: "Send valid credentials; the token may have expired.",
	}}
}

// Changes in which jane pauses and resumes the run.
var (
	hold = change{
		Status: map[string]any{"phase": "paused", "paused": map[string]any{"by": "jane", "since": "@0s"}},
		Lines:  []map[string]any{{"type": "run.paused", "text": "paused by jane; no further member is started, m3 is in flight and will be completed"}},
	}
	goOn = change{
		Status: map[string]any{"phase": nil, "paused": nil},
		Lines:  []map[string]any{{"type": "run.resumed", "text": "resumed by jane"}},
	}
)

func mayPause(s *script) { s.Pause, s.Resume = []change{hold}, []change{goOn} }

// isPaused scripts a run that another operator has paused between two members.
func isPaused(s *script) {
	s.Begin.Status["phase"], s.Begin.Status["paused"] = "paused", map[string]any{"by": "jane", "since": "@-4s"}
	s.Begin.Members["m3"]["state"], s.Begin.Members["m3"]["reason"] = "pending", "Paused"
	s.Begin.Members["m3"]["message"], s.Begin.Members["m3"]["version"] = nil, "4.11.2"
	s.Begin.Status["actions"] = []any{"resume", "unstage"}
}

// previewRefuses returns change, followed by making the server refuse the preview of a rollback. change may be nil.
func previewRefuses(change func(*script), reason, member, message string) func(*script) {
	return func(s *script) {
		if change != nil {
			change(s)
		}
		s.Refuse = map[string]httpapi.Error{"rollback/plan": {
			Type: string(upgrade.Conflict), Code: 409, Reason: reason, Member: member, Messages: []string{message},
		}}
	}
}

// startRefused returns change, followed by making the server refuse a start because the run is being cancelled.
func startRefused(change func(*script)) func(*script) {
	return func(s *script) {
		change(s)
		s.Refuse = map[string]httpapi.Error{"run": {
			Type: string(upgrade.Conflict), Code: 409, Reason: "Cancelling", Messages: []string{"run 7K3F is being cancelled"},
			Remedy: "wait until it is removed, and then stage an archive again",
		}}
	}
}

// isCommitted makes the server refuse the preview of a rollback because of a commit.
var isCommitted = previewRefuses(nil, "Committed", "", "the upgrade was committed by jane at 2026-11-22T12:01:53Z")

func refusePause(s *script) {
	s.Refuse = map[string]httpapi.Error{"pause": {Model: "system", Key: "upgrade", Type: string(upgrade.Conflict), Code: 409,
		Messages: []string{"run 7K3F is finished; only a run in progress can be paused or resumed"}, Reason: "NotWorking", Remedy: "look at its status"}}
}

func refuseForget(s *script) {
	s.Refuse = map[string]httpapi.Error{"retry": {Model: "system", Key: "upgrade", Type: string(upgrade.Conflict), Code: 409, Member: "m2",
		Messages: []string{"m2 answers; only a member that is permanently removed can be excluded"}, Reason: "NotGone", Remedy: "retry without excluding it"}}
}

// rollbackInProgress stops a rollback from advancing.
func rollbackInProgress(s *script) { s.AtOnce = nil }

func refuseRollback(s *script) {
	setRollbackTarget(s, "", nil, nil)
	s.Refuse = map[string]httpapi.Error{"rollback": {Model: "system", Key: "upgrade", Type: string(upgrade.NotReady), Code: 409, Member: "m3",
		Messages: []string{"there is nothing to roll back to on m3"}, Reason: "NoPrevious", Remedy: "build the older code as a newer release, and install that"}}
}

func refuseCommit(s *script) {
	s.Refuse = map[string]httpapi.Error{"commit": {Model: "system", Key: "upgrade", Type: string(upgrade.Conflict), Code: 409,
		Messages: []string{"no member keeps a previous binary"}, Reason: "NothingToCommit"}}
}

// rollbackFails makes a rollback fail at its second member.
func rollbackFails(s *script) {
	for i, c := range s.Back {
		if m := c.Members["m3"]; m["state"] == "restarting" {
			s.Back = append(s.Back[:i:i], change{After: "10s",
				Status:  map[string]any{"status": "failed", "final_state": "failed: m3 cannot roll back", "actions": []any{"retry", "rollback", "unstage"}},
				Run:     map[string]any{"finished_at": "@0s", "result": "failed", "reason": "RestartFailed", "failed_member": "m3"},
				Members: map[string]map[string]any{"m3": {"state": "failed", "reason": "RestartFailed", "message": "input/output error"}},
				Lines:   []map[string]any{{"type": "run.failed", "text": "failed: m3 cannot roll back"}},
			})
			return
		}
	}
}

// isGone scripts a run that finished, and was removed without a commit.
func isGone(s *script) {
	s.Begin.Status["status"] = "none"
	s.Begin.Status["progress"] = map[string]any{"done": 0, "skipped": 0, "total": 0}
	s.Begin.Status["actions"] = []any{"stage", "rollback", "commit"}
}

// isRemoved scripts a cancelled and removed run, whose members still report the results of their turns.
func isRemoved(s *script) {
	s.Begin.Status["status"], s.Begin.Status["phase"], s.Begin.Status["waiting"] = "none", nil, nil
	s.Begin.Status["progress"] = map[string]any{"done": 0, "skipped": 0, "total": 0}
	s.Begin.Run["result"], s.Begin.Run["reason"] = "cancelled", "Cancelled"
	s.Begin.Members["m2"]["state"], s.Begin.Members["m3"]["state"] = "done", "done"
}

// m3Down makes m3, whose turn failed, unreachable.
func m3Down(s *script) { s.Begin.Members["m3"]["healthy"] = false }

// m3RolledBack scripts a run in which m3 has rolled back locally.
func m3RolledBack(s *script) {
	why := "rolled back to 4.11.2: 4.12.0 exited 3 times within 1m0s of its start"
	s.Begin.Status["final_state"] = "failed: m3 " + why + ". Now: m1 4.11.2, m2 4.12.0, m3 4.11.2. " +
		"Next: stage a release without that fault, of which the log of m3 may say more; or retry without the check failed-before, to try the same one again on m3."
	s.Begin.Run["reason"] = "PutBack"
	s.Begin.Members["m3"]["reason"], s.Begin.Members["m3"]["message"] = "PutBack", "m3 "+why
	s.Begin.Lines[len(s.Begin.Lines)-1]["text"] = s.Begin.Status["final_state"]
	s.Begin.Lines = append(s.Begin.Lines, s.Begin.Lines[len(s.Begin.Lines)-1])
	s.Begin.Lines[len(s.Begin.Lines)-2] = map[string]any{"member": "m3", "type": "member.put-back",
		"text": strings.Replace(why, "rolled back to", "put back", 1)}
}

// replacedManually scripts a run in which the binary of m3 was replaced manually.
func replacedManually(s *script) {
	s.Begin.Run["reason"], s.Begin.Run["failed_member"] = "WrongDigest", "m3"
	s.Begin.Members["m3"]["reason"], s.Begin.Members["m3"]["version"] = "WrongDigest", "4.11.3"
}

// failedBefore scripts a retry that a member refuses, because the binary has already failed there.
func failedBefore(s *script) {
	why := "is not ready: failed-before on m3: The new program was put back here before (4.12.0 ended 3 times within 1m0s of its start)"
	s.Begin.Status["final_state"] = "failed: m3 " + why + ". Now: m1 4.11.2, m2 4.12.0, m3 4.11.2. " +
		"Next: stage a release without that fault, of which the log of m3 may say more; or retry without the check failed-before, to try the same one again on m3."
	s.Begin.Run["reason"], s.Begin.Run["failed_check"] = "PrerequisiteFailed", "failed-before"
	s.Begin.Members["m3"]["reason"], s.Begin.Members["m3"]["message"] = "PrerequisiteFailed", "m3 "+why
	s.Begin.Lines[len(s.Begin.Lines)-1]["text"] = s.Begin.Status["final_state"]
}

// oneAsked scripts a check that only one member has run.
func oneAsked(s *script) {
	twoVoters(api.Pass)(s)
	s.Check.Checks[4].ID, s.Check.Checks[4].Title = "quorum-without-one", "2 of 3 voters are needed; any one can restart safely."
}

// olderRelease scripts an archive that a member rejects permanently.
func olderRelease(s *script) {
	for i := range s.Check.Checks {
		if c := &s.Check.Checks[i]; c.Result == api.Fail && c.Severity == api.Blocker {
			*c = api.Check{ID: "archive-counter", Member: c.Member, Severity: api.Blocker, Result: api.Fail,
				Reason: "RolledBack", Title: "This server rejects the archive.", Seen: "its counter is 1; releases with a counter below 2 are no longer accepted here (RolledBack)",
				Fix: api.Fix{Text: "use a newer release", Where: c.Member}}
		}
	}
}

// m3RollsBack scripts a local rollback of m3 during a watch. The observing member notices its return just after the run
// ends.
func m3RollsBack(s *script) {
	why := "rolled back to 4.11.2: 4.12.0 exited 3 times within 1m0s of its start"
	end := &s.Run[len(s.Run)-1]
	end.Status["final_state"] = "failed: m3 " + why + ". Now: m1 4.11.2, m2 4.12.0, m3 4.11.2. Next: stage a release without that fault."
	end.Run["reason"] = "PutBack"
	end.Members = map[string]map[string]any{"m3": {"healthy": false, "reason": "PutBack", "message": "m3 " + why}}
	end.Lines[0]["text"] = end.Status["final_state"]
	s.Run[len(s.Run)-2].Lines = []map[string]any{{"member": "m3", "type": "member.put-back",
		"text": strings.Replace(why, "rolled back to", "put back", 1)}}
	s.Run = append(s.Run, change{After: "1s", Members: map[string]map[string]any{"m3": {"healthy": true}}})
}

// neverHeard is like m3RollsBack, but the return of m3 is never noticed.
func neverHeard(s *script) {
	m3RollsBack(s)
	s.Run = s.Run[:len(s.Run)-1]
}

func m3RolledBackAndDown(s *script) { m3RolledBack(s); m3Down(s) }

// twoVoters scripts a cluster that loses its quorum if any member restarts.
func twoVoters(result api.Result) func(*script) {
	return func(s *script) {
		s.Check.Ready = result != api.Fail
		s.Check.Members = s.Check.Members[:2]
		s.Check.Checks = append(s.Check.Checks[:4:4], api.Check{
			ID: "two-voters", Severity: api.Blocker, Result: result, Title: "Writes are unavailable while m1 or m2 restarts.",
			Seen: "2 voters, and 2 of them are needed", Why: "without a quorum the cluster accepts no writes",
			Fix: api.Fix{Text: "add a voter; or allow the outage (--allow-outage) if your clients can wait until each of them is back"},
		}, api.Check{
			ID: "members-own", Severity: api.Blocker, Result: api.NotRun, Title: "m2 runs its checks when the upgrade starts, before any member is changed.",
			Seen: "m2 does not answer"})
		delete(s.Begin.Members, "m3")
		s.Begin.Members["m2"]["unhealthy_since"] = nil
	}
}

// isForgotten scripts a run that excludes a lost member.
func isForgotten(s *script) {
	s.Begin.Status["progress"] = map[string]any{"done": 1, "skipped": 1, "total": 3}
	s.Begin.Run["forgotten"], s.Begin.Run["retry_of"], s.Begin.Run["allow_outage"] = []any{"m3"}, "01JD7Q8Y8A1C", true
	s.Begin.Members["m3"] = map[string]any{"url": "https://10.0.0.13:8092", "role": "voter", "healthy": false, "version": "", "state": "skipped",
		"reason": "Forgotten", "message": "declared permanently removed by an operator"}
}

// m2Unhealthy scripts a wait for m2, with the time at which it became unhealthy.
func m2Unhealthy(s *script) {
	s.Begin.Members["m2"]["unhealthy_since"] = "@-220s"
	s.Begin.Members["m3"]["message"] = s.Begin.Status["waiting"].(map[string]any)["message"]
}

// olderArchive scripts an archive that is older than the running version.
func olderArchive(s *script) {
	s.Check.Ready = false
	s.Check.Checks = append(s.Check.Checks, api.Check{ID: "archive-older", Member: "m1",
		Severity: api.Blocker, Skippable: true, Result: api.Fail,
		Title: "4.12.0 is older than 4.13.0, which is running.",
		Why:   "an older binary may not read the data of a newer one",
		Fix:   api.Fix{Text: "use a newer release, or add --skip-check archive-older if you intend to downgrade"}})
	s.Begin.Members["m1"]["version"] = "4.13.0"
}

// soaking scripts the routine wait for a healthy new binary.
func soaking(s *script) {
	s.Begin.Status["waiting"] = map[string]any{"gate": "C", "reason": "Soaking", "member": "m3", "since": "@-4s", "until": "@6s",
		"message": "m3 is on trial; it must pass its health checks for 10s", "do": "nothing"}
	s.Begin.Members["m2"]["healthy"], s.Begin.Members["m3"]["healthy"] = true, true
}

// silentMember is a cluster in which m3 has not come back from its restart, m2 cannot be
// reached, and the certificate of m1 is about to expire.
func silentMember(s *script) {
	s.Begin.Members["m3"]["state"], s.Begin.Members["m3"]["healthy"] = "restarting", false
	s.Begin.Members["m3"]["since"], s.Begin.Members["m3"]["put_back_at"] = "@-40s", "@80s"
	s.Begin.Members["m2"]["healthy"], s.Begin.Members["m2"]["no_answer"] = false, "nothing listens at 10.0.0.12:8092"
	s.Begin.Members["m1"]["certificate_until"] = "@7200s"
}

// beingCancelled scripts a cancellation in progress.
func beingCancelled(s *script) {
	s.Begin.Status["phase"], s.Begin.Status["actions"] = "cancelling", []any{}
}

// stagedByJoe scripts a different archive that another operator has staged.
func stagedByJoe(s *script) { s.Begin.Run["to"], s.Begin.Run["started_by"] = "4.11.9", "joe" }

// beginsMeanwhile scripts a different archive whose run has started by the time of the check.
func beginsMeanwhile(s *script) {
	s.Begin.Run["to"] = "4.11.9"
	s.Check.Checks, s.Check.Ready = append(s.Check.Checks, api.Check{ID: "run-in-progress", Severity: api.Blocker, Result: api.Fail}), false
}

// otherStaged scripts an upload that conflicts with a staged archive whose key is no longer trusted.
func otherStaged(s *script) {
	s.Begin.Members["m1"]["reason"], s.Begin.Run["to"] = "UnknownKey", "4.11.9"
	s.Refuse = map[string]httpapi.Error{"stage": {Model: "system", Key: "upgrade", Type: string(upgrade.Conflict), Code: 409,
		Messages: []string{"4.11.9 is already staged"}, Reason: "AlreadyStaged", Remedy: "start it, or unstage it first"}}
}
