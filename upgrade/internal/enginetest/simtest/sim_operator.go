package simtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A driver holds the state of the simulated operator, who works towards completing the upgrade.
type driver struct {
	archives  map[string]packed // by version
	target    int               // the index in versions of the version to install
	calls     sync.WaitGroup    // operator and peer requests in flight
	asks      int
	busy      int // the number of the driver's requests in flight
	rollbacks int // the number of rollback requests in flight
	nextDrive time.Time
	idle      int
	outage    bool // the operator sets AllowOutage
	staging   string
	stagingAt time.Time

	mayNameTarget bool // an operator may request a rollback with --to

	calm             bool
	calmAt           time.Time // when fault injection ended
	deadline         time.Time // the time by which the next progress is due
	expect           string    // the run that has to finish now
	wiped            time.Time // when the final unstage took effect
	rolledBack       bool      // the operator has rolled back a finished upgrade since calmAt
	rolledBackMidRun bool      // the operator has rolled back a running upgrade since calmAt
}

type packed struct {
	bytes []byte
	blobs []archive.Digest // the archive and what is unpacked from it
}

// packAll packs an archive for every version but the first, and makes the second version the target.
func (w *world) packAll() {
	w.archives, w.target = map[string]packed{}, 1
	for i, v := range versions[1:] {
		p := archivetest.Pack(w.t, archivetest.Spec{
			Product: "kvd", Program: "kvd", Version: v, Counter: uint64(i + 1), Unsigned: true,
			Files: releaseFiles(v),
		})
		binary := archive.DigestOf([]byte(enginetest.Script(v)))
		w.archives[v] = packed{bytes: p.Bytes, blobs: []archive.Digest{p.Digest, binary}}
	}
}

// operate sends the operator command what to a random running member.
func (w *world) operate(what string) {
	m, ok := w.anyAlive()
	if !ok {
		return
	}
	w.ask(m.proc, what, func() {})
}

// ask runs the operator command what on p in the background, and afterwards calls then with the mutex held.
func (w *world) ask(p *process, what string, then func()) {
	if what == "pause" {
		// Every pause is resumed eventually.
		defer w.later(w.between(time.Second, 5*time.Minute), "resume", func() { w.operate("resume") })
	}
	w.log.add(p.name, "is asked to %s %s", what, versions[w.target])
	version, outage := versions[w.target], w.outage
	var gone []string
	for _, m := range w.currentMembers() {
		if m.proc == nil {
			gone = append(gone, m.name)
		}
	}
	// Permit retrying a good release that was rolled back because it was killed at each start.
	skip := []string{"failed-before"}
	back := strings.HasPrefix(what, "rollback")
	if back {
		w.rollbacks++
	}
	if w.calm && w.stuck() || w.badOnTrial() { // a server is never ready, and the release may fix that
		skip = append(skip, "server-ready")
	}
	send := func(ctx context.Context) (err error) {
		switch what {
		case "stage":
			_, err = p.Stage(ctx, bytes.NewReader(w.archives[version].bytes), api.StageOptions{By: "jane", Size: -1})
		case "start":
			_, err = p.Start(ctx, upgrade.StartOptions{By: "jane", Skip: skip, AllowOutage: outage})
		case "retry":
			_, err = p.Retry(ctx, api.RetryOptions{By: "joe", Skip: skip, AllowOutage: outage})
		case "forget":
			_, err = p.Retry(ctx, api.RetryOptions{By: "joe", Skip: skip, AllowOutage: outage, Forget: gone})
		case "pause":
			err = p.Pause(ctx, api.PauseOptions{By: "joe"})
		case "resume":
			err = p.Resume(ctx, api.PauseOptions{By: "joe"})
		case "rollback":
			_, err = p.Rollback(ctx, api.RollbackOptions{By: "joe", Skip: skip, AllowOutage: outage})
		case "rollback now":
			_, err = p.Rollback(ctx, api.RollbackOptions{By: "ann", Skip: skip, AllowOutage: outage, Now: true})
		case "commit":
			err = p.Commit(ctx, api.CommitOptions{By: "jane"})
		case "unstage":
			err = p.Unstage(ctx, api.UnstageOptions{By: "joe"})
		}
		return err
	}
	w.request(p, what, send, func(err error) {
		w.log.add(p.name, "%s: %v", what, err)
		w.seen[what]++
		if back {
			w.rollbacks--
		}
		then()
	})
}

// request calls send in the background, as the request what to p, and afterwards calls then with the mutex held.
func (w *world) request(p *process, what string, send func(context.Context) error, then func(error)) {
	w.asks++
	who := fmt.Sprintf("%s %d", what, w.asks)

	w.calls.Go(func() {
		err := errGone // unless send returns
		defer func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			var refusal *upgrade.Refusal
			if errors.As(err, &refusal) &&
				(refusal.Reason == reasons.TwoVoters || refusal.Reason == reasons.QuorumAtRisk && w.voters() < 3) {
				w.outage = true // the operator accepts the outage after this warning
			}
			then(err)
		}()

		ctx, cancel := context.WithTimeout(context.WithValue(p.ctx, caller{}, who), 15*time.Minute)
		defer cancel()
		err = send(ctx)
	})
}

// horizon is the maximum duration of fault injection.
const horizon = 30 * time.Minute

// drive performs the simulated operator's next action, if one is due. It also ends fault injection, and checks that
// runs then end in time. It reports whether the simulation is complete.
func (w *world) drive(now time.Time) (done bool) {
	if now.Before(w.nextDrive) {
		return false
	}
	w.nextDrive = now.Add(w.between(time.Second, 5*time.Second))
	run := w.run
	if !w.calm {
		over := run.Status == tracking.Finished || run.Status == tracking.Failed || w.faultsLeft == 0
		if over && !w.maintaining() {
			w.idle++
		}
		if w.faultsLeft == 0 && w.idle > 5 || w.idle > 60 || now.Sub(w.log.begin) > horizon {
			w.endFaults()
			w.calmAt, w.deadline = now, now.Add(w.maxRunTime())
		}
	}
	if w.calm && now.After(w.deadline) {
		w.violate("L1: nothing goes wrong since %v, and run %s is still %q: %s", now.Sub(w.calmAt), run.ID, run.Status, describeWaiting(run))
		return false
	}
	// After the operator's last command, give the members two minutes to clean up.
	if !w.wiped.IsZero() {
		return now.Sub(w.wiped) > 2*time.Minute && w.checkEnd()
	}
	if w.busy > 0 {
		return false
	}
	what := w.operatorCommand(run)
	if what == "" {
		return false
	}
	m, ok := w.anyAlive()
	if !ok || !m.proc.serves || m.removed {
		return false
	}
	w.busy++
	w.ask(m.proc, what, func() { w.busy-- })
	return false
}

// nextCommand returns the simulated operator's next command for the state of run, or "" to wait. Once fault injection
// has ended (w.calm), it steers towards a finished upgrade and its cleanup, and requires the run w.expect to succeed.
func (w *world) nextCommand(run runstate.Run) string {
	if w.calm && w.expect != "" && run.ID == w.expect && run.Status == tracking.Failed && !w.stuck() &&
		run.Reason != reasons.Cancelled && !lacksRollbackTarget(run) {
		w.violate("L2: everybody is well, and run %s has failed: %s", run.ID, run.FinalState)
		return ""
	}
	switch run.Status {
	case tracking.None:
		if w.calm && w.finished && run.ID == w.expect {
			w.wiped = time.Now()
			w.deadline = w.wiped.Add(10 * time.Minute)
			return ""
		}
		return "stage"
	case tracking.Staging:
		// The member that received the upload may have died before any other fetched it.
		if run.ID != w.staging {
			w.staging, w.stagingAt = run.ID, time.Now()
		}
		switch since := time.Since(w.stagingAt); {
		case since > 20*time.Minute:
			return "unstage"
		case since > 3*time.Minute:
			return "stage"
		}
		return ""
	case tracking.Staged:
		return "start"
	case tracking.Working:
		switch {
		case w.calm && run.Wish == tracking.Pause:
			return "resume"
		case w.calm && run.Waiting != nil && run.Waiting.Reason == reasons.QuorumAtRisk && w.voters() < 3 &&
			!w.plan.Rules.AllowOutage:
			w.outage = true // fewer than three voters remain, so the run would wait for more
			return "unstage"
		}
		if run.Kind != tracking.KindRollback && run.Wish == tracking.Go && (!w.calm || !w.rolledBackMidRun) && w.chance(0.03) {
			w.rolledBackMidRun = w.calm
			return "rollback now"
		}
		if w.calm && w.expect != run.ID && run.Started.After(w.calmAt) {
			// The run must now end without help, and succeed unless a member is never ready.
			w.expect, w.deadline = run.ID, time.Now().Add(w.maxRunTime())
			if !w.stuck() {
				w.deadline = time.Now().Add(time.Duration(len(w.order)+1) * 3 * time.Minute)
			}
		}
		return ""
	case tracking.Failed:
		if w.calm {
			w.unstick()
		} else if !w.chance(0.3) {
			return ""
		}
		if run.Wish == tracking.Cancel || run.Archive.Version != versions[w.target] {
			return "unstage"
		}
		return pick(w, []string{"retry", "retry", "unstage", "rollback"})
	case tracking.Finished:
		if !w.calm {
			if run.Kind != tracking.KindRollback && w.chance(0.2) {
				return "rollback"
			}
			return ""
		}
		// A member that joined after the run still has the old version, and needs another run.
		if run.Kind != tracking.KindRollback && run.Archive.Version == versions[w.target] && w.allRun(versions[w.target]) {
			if !w.rolledBack && run.Committed.IsZero() && w.chance(0.4) {
				w.rolledBack = true
				return "rollback"
			}
			w.finished = true
			w.expect = run.ID
		}
		if run.Committed.IsZero() && w.chance(0.4) {
			return "commit"
		}
		return "unstage"
	}
	return ""
}

// lacksRollbackTarget reports whether run is a rollback that failed because a member has no suitable previous binary.
// That member joined with the new version, or has already rolled back locally.
func lacksRollbackTarget(run runstate.Run) bool {
	return run.Kind == tracking.KindRollback &&
		(run.Reason == reasons.NoPrevious || run.Reason == reasons.PreviousIsRunning)
}

// voters returns the number of voters, as the first running member sees them.
func (w *world) voters() (n int) {
	for _, m := range w.alive() {
		if m.removed {
			continue
		}
		for _, x := range m.proc.members {
			if x.Voter {
				n++
			}
		}
		return n
	}
	return 0
}

// stuck reports whether an injected fault makes some member's readiness check fail permanently, in which case a run may
// rightly fail.
func (w *world) stuck() bool {
	return slices.ContainsFunc(w.currentMembers(), func(m *machine) bool { return m.stuck })
}

// maxRunTime returns how long a run may last once no more faults are injected.
func (w *world) maxRunTime() time.Duration {
	return 10*time.Minute + time.Duration(len(w.order)+1)*(w.memberTimeout+3*time.Minute)
}

// describeWaiting describes the active turns of r, and what r waits for.
func describeWaiting(r runstate.Run) string {
	s := "turns"
	for _, t := range r.Turns {
		s += fmt.Sprintf(" %s %s", t.Member, t.State)
	}
	if r.Waiting != nil {
		s += ", waiting: " + r.Waiting.Message
	}
	if r.Restart.InProgress() {
		s += ", " + describeRestart(r.Restart, r.Restart)
	}
	return s
}

// releaseFiles returns the files in the archive of a version.
func releaseFiles(version string) map[string][]byte {
	return map[string][]byte{"bin/" + enginetest.Platform().String() + "/kvd": []byte(enginetest.Script(version))}
}
