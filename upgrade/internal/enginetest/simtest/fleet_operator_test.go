package simtest

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// These are the goals of a rollback, a commit, and a call of NoWayBack by a member that runs the target. Any other
// is the version to upgrade to.
const rollback, commit, migrate = "back", "commit", "migrate"

// supply is the verb that uploads the archive of a target which the fleet lacks.
const supply = "supply"

// A fleetOperator works through goals. It retries a good release until that is installed, and abandons a faulty one.
type fleetOperator struct {
	goals      []string
	archives   map[string][]byte
	key        archive.PrivateKey
	pauseAfter int       // PauseAfter for each start
	before     string    // the recorded run when work on the current goal began
	busy       bool      // a request is under way
	replaced   bool      // a follower gives the commands instead
	rests      time.Time // the operator waits until then
}

func (f *fleetSim) planWork() {
	one, two := versions[1], versions[2]
	f.goals = draw(f, []string{one}, []string{one, rollback}, []string{one, two}, []string{one, two, rollback}, []string{one, rollback, two})
	if f.seed%3 == 0 { // not drawn from rng, so that the seed's other choices stay the same
		rng := rand.New(rand.NewPCG(f.seed, 1))
		f.goals = slices.Insert(f.goals, 1+rng.IntN(len(f.goals)), []string{commit, migrate}[rng.IntN(2)])
	}
	var err error
	f.key, err = archive.GenerateKey()
	if err != nil {
		f.violate("%w", err)
	}
	f.archives = map[string][]byte{}
	for i, v := range versions[1:] {
		f.archives[v] = archivetest.Pack(f.t, archivetest.Spec{
			Product: "kvd", Program: "kvd", Version: v, Counter: uint64(i + 1), Key: f.key,
			Files: releaseFiles(v),
		}).Bytes
	}
}

// nextGoal moves on to the next goal, at once or after late members have had time to catch up.
func (f *fleetSim) nextGoal() {
	f.goals, f.before, f.rests = f.goals[1:], f.run.ID, time.Now().Add(draw(f, 0, 5*time.Second, time.Minute))
}

// operate sends the operator's next command, if any, to some member.
func (f *fleetSim) operate() {
	up := f.serversWhere((*server).answers)
	if f.busy || f.replaced || len(up) == 0 || time.Now().Before(f.rests) {
		return
	}
	verb := f.wanted()
	if verb == "" {
		return
	}
	p, goal := draw(f, up...).proc, ""
	if len(f.goals) > 0 {
		goal = f.goals[0]
	}
	if verb == supply {
		goal = f.run.Fleet.Target.Version
	}
	if verb == migrate && p.version != f.run.Fleet.Target.Version {
		f.nextGoal()
		return
	}
	f.busy = true
	f.all.Go(func() {
		ctx, cancel := context.WithTimeout(p.ctx, 2*time.Minute)
		defer cancel()
		err := p.request(ctx, verb, f.archives[goal])
		f.locked(func() {
			f.log.add(p.s.id, "is asked to %s: %v", verb, err)
			f.busy = false
			if err != nil {
				f.rests = time.Now().Add(10 * time.Second)
			}
			var no *upgrade.Refusal
			final := []string{reasons.NoPrevious, reasons.PreviousIsRunning, reasons.Committed, reasons.DataNotReadable}
			if verb == commit || verb == migrate || goal == rollback && errors.As(err, &no) && slices.Contains(final, no.Reason) {
				f.goals = f.goals[1:]
				if err == nil {
					f.seen["done: "+verb]++
				}
			}
		})
	})
}

// wanted returns the verb that the operator uses next, "" for none.
func (f *fleetSim) wanted() string {
	r := f.run
	switch {
	case r.Fleet.Halted != "", r.Wish == tracking.Pause:
		if f.rng.IntN(8) == 0 {
			return "resume"
		}
		return ""
	case f.helpDrain() != "":
		return f.helpDrain()
	case len(f.goals) == 0 && !decide.UnderWay(&r) && r.Fleet.Target.Digest == "" &&
		f.archives[r.Fleet.Target.Version] != nil:
		return supply
	case len(f.goals) == 0 && r.Status == tracking.Staged: // no member's floor is above the supplied archive
		return "start"
	case len(f.goals) == 0, r.Status == tracking.Staging, r.Status == tracking.Working:
		return ""
	}
	goal, back := f.goals[0], r.Kind == tracking.KindRollback
	ours := r.ID != f.before && r.Status != tracking.None && (goal == rollback && back || !back && r.Archive.Version == goal)
	switch {
	case goal == commit, goal == migrate:
		return goal
	case ours && (r.Status == tracking.Finished || r.Status == tracking.Failed && goal == f.bad):
		f.nextGoal()
		return ""
	case ours && r.Status == tracking.Staged:
		return "start"
	case ours && !r.Started.IsZero() && r.Reason != reasons.RecordRestored:
		return "retry"
	case ours, r.Status == tracking.Staged:
		return "unstage"
	case goal == rollback:
		return "rollback"
	}
	return "stage"
}

func (p *fleetProcess) request(ctx context.Context, verb string, archive []byte) (err error) {
	again := []string{"failed-before"} // a good binary may have been rolled back because it was frozen on trial
	switch verb {
	case "stage", supply:
		_, err = p.Stage(ctx, bytes.NewReader(archive), api.StageOptions{By: "jane", Size: -1, Skip: again})
	case "start":
		_, err = p.Start(ctx, upgrade.StartOptions{By: "jane", Skip: again, PauseAfter: p.s.f.pauseAfter})
	case "retry":
		_, err = p.Retry(ctx, api.RetryOptions{By: "jane", Skip: again})
	case "rollback":
		_, err = p.Rollback(ctx, api.RollbackOptions{By: "jane", Skip: again})
	case commit:
		err = p.Commit(ctx, api.CommitOptions{By: "jane"})
	case migrate:
		err = p.started.NoWayBack(ctx)
	case "unstage":
		err = p.Unstage(ctx, api.UnstageOptions{By: "jane"})
	case "resume":
		err = p.Resume(ctx, api.PauseOptions{By: "jane"})
	}
	return err
}
