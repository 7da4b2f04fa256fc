package turn_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// An unreadyTrial is a cluster of three whose member m2 has 1.1.0 on trial. That binary is not ready until the test
// sets ready.
type unreadyTrial struct {
	*Cluster
	began     time.Time    // the start of the trial
	ready     atomic.Bool  // 1.1.0 is ready
	cutOff    atomic.Bool  // 1.1.0 cannot read the record
	confirms  atomic.Int32 // calls of Method.Confirm by 1.1.0
	staleView atomic.Bool  // 1.1.0 does not hear that it was removed
	rejected  atomic.Bool  // the others refuse the certificate of 1.1.0

	leaderless atomic.Pointer[time.Time] // until when its calls on the record block, as with raft
}

const trialTime = time.Minute

// newUnreadyTrial returns once m2 has reported that it is not ready. editM2 configures all its processes, or is nil.
func newUnreadyTrial(t *testing.T, editM2 func(*Config)) *unreadyTrial {
	return newUnreadyTrialWith(t, nil, editM2)
}

// newUnreadyTrialWith is like newUnreadyTrial, and also configures every member with editAll.
func newUnreadyTrialWith(t *testing.T, editAll, editM2 func(*Config)) *unreadyTrial {
	trial := &unreadyTrial{}
	trial.Cluster = NewClusterWith(t, func(c *Config) {
		c.ConfirmTimeout = trialTime
		if editAll != nil {
			editAll(c)
		}
		if c.Cluster.Self() != "m2" {
			return
		}

		if c.Started.Identity.Version == "1.1.0" {
			trial.injectFaults(c)
		}
		if editM2 != nil {
			editM2(c)
		}
	}, "m1", "m2", "m3")

	trial.Start("m1", StartOptions{})
	trial.until(waitsFor("ReadyHookNotReady"))
	trial.began = time.Now()
	return trial
}

// injectFaults makes the binary of c obey the switches of u.
func (u *unreadyTrial) injectFaults(c *Config) {
	c.Ready = func(context.Context) error {
		if u.ready.Load() {
			return nil
		}
		return errors.New("answers 500")
	}
	c.Restart.Confirm = func() { u.confirms.Add(1) }

	c.Tracking = trackingtest.Faulty(c.Tracking, func(string, string) (bool, error) {
		if u.cutOff.Load() {
			return false, errors.New("no leader")
		}
		return true, nil
	})
	c.Tracking = flakyStore{Store: c.Tracking, until: &u.leaderless, blocks: true}
	c.Cluster = staleMembers{c.Cluster, &u.staleView}
	c.PeerClient = &http.Client{Transport: guardedWire{c.PeerClient.Transport, &u.rejected}}
}

// guardedWire is a wire on which the others may refuse the certificate of this member.
type guardedWire struct {
	http.RoundTripper
	refuses *atomic.Bool
}

func (w guardedWire) RoundTrip(r *http.Request) (*http.Response, error) {
	if w.refuses.Load() {
		return nil, errors.New("remote error: tls: bad certificate")
	}
	return w.RoundTripper.RoundTrip(r)
}

// staleMembers goes on listing the local member after its removal, as raft may.
type staleMembers struct {
	cluster.Membership
	stale *atomic.Bool
}

func (s staleMembers) Members(ctx context.Context) ([]cluster.Member, error) {
	all, err := s.Membership.Members(ctx)
	if err == nil && s.stale.Load() && len(all) == 2 {
		all = slices.Insert(all, 1, cluster.Member{ID: s.Self(), Voter: true, Healthy: true})
	}
	return all, err
}

// until waits until the run meets the condition.
func (u *unreadyTrial) until(condition func(runstate.Run) bool) {
	u.T.Helper()
	ctx, cancel := context.WithTimeout(u.Ctx, 10*trialTime)
	defer cancel()

	var seen tracking.Revision
	for {
		_, revision, err := u.Record.Wait(ctx, seen)
		if err != nil {
			u.T.Fatalf("the run does not come to that state:\n%s", u.Machines["m1"].Transcript())
		}
		if condition(u.Machines["m1"].Run()) {
			return
		}
		seen = revision
	}
}

// cancel cancels the run, which leaves the binary on trial without a turn.
func (u *unreadyTrial) cancel() {
	u.T.Helper()
	u.Must(u.At("m1").Unstage(u.Ctx, api.UnstageOptions{}))
}

// startHotfix starts an upgrade to 1.2.0 at the member id, although m2 may not be ready.
func (u *unreadyTrial) startHotfix(id string) {
	u.T.Helper()
	Stage(u.T, u.At(id), "1.2.0")
	_, err := u.At(id).Start(u.Ctx, StartOptions{Skip: []string{"server-ready"}})
	u.Must(err)
}

// A trialState is what the trial of 1.1.0 has done to m2.
type trialState struct {
	version     string // the installed version
	floorRaised bool   // 1.1.0 has raised the machine's downgrade protection
	confirmed   bool   // 1.1.0 has released the old process
}

var (
	onTrial    = trialState{version: "1.1.0"}
	accepted   = trialState{version: "1.1.0", floorRaised: true, confirmed: true}
	rolledBack = trialState{version: "1.0.0"}
)

// want ends the test unless m2 is in the given state.
func (u *unreadyTrial) want(want trialState) {
	u.T.Helper()
	m2 := u.Machines["m2"]
	program, err := ProgramAt(m2.Path)
	u.Must(err)
	saved, err := journal.Load(Inner(program))
	u.Must(err)

	got := trialState{version: m2.Installed(), floorRaised: saved.Floor > 0, confirmed: u.confirms.Load() > 0}
	if got != want {
		u.T.Fatalf("state of m2: got %+v, want %+v\n%s", got, want, m2.Transcript())
	}
}

// However its run ends, a binary on trial stays only if it becomes healthy.
func TestTrialOutlivesItsRun(t *testing.T) {
	tiertest.Slow(t)
	for name, endRun := range map[string]func(*unreadyTrial){
		"cancelled": (*unreadyTrial).cancel,
		"removed":   func(trial *unreadyTrial) { trial.Sim.Remove("m2") },
		"removed and cut off": func(trial *unreadyTrial) {
			trial.cutOff.Store(true)
			trial.Sim.Remove("m2")
		},
		"removed unawares": func(trial *unreadyTrial) {
			trial.cutOff.Store(true)
			trial.staleView.Store(true)
			trial.Sim.Remove("m2")
		},
		"removed and rejected": func(trial *unreadyTrial) {
			never := time.Now().Add(24 * time.Hour)
			trial.leaderless.Store(&never)
			trial.staleView.Store(true)
			trial.rejected.Store(true)
			trial.Sim.Remove("m2")
		},
	} {
		outliveRun := func(t *testing.T) *unreadyTrial {
			trial := newUnreadyTrial(t, nil)
			endRun(trial)
			wantContains(t, "final state", trial.Ends().FinalState, "m2 is still on trial")
			elapse(trialTime / 3)
			trial.want(onTrial)
			return trial
		}

		InBubble(t, name+" is put back", func(t *testing.T) {
			trial := outliveRun(t)

			elapse(trialTime)

			trial.want(rolledBack)
		})

		InBubble(t, name+" gets healthy", func(t *testing.T) {
			trial := outliveRun(t)

			trial.ready.Store(true)
			elapse(9 * time.Second) // MinHealthy is ten
			trial.want(onTrial)

			elapse(2 * trialTime)
			trial.want(accepted)
		})
	}
}

// If the other members have never admitted a binary, it may be at fault. It is rolled back even if it is ready.
func TestTrialOfARejectedBinary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trial := &unreadyTrial{}
		trial.ready.Store(true)
		trial.cutOff.Store(true)
		trial.rejected.Store(true)
		trial.Cluster = NewClusterWith(t, func(c *Config) {
			c.ConfirmTimeout = trialTime
			if c.Started.Identity.Version == "1.1.0" {
				trial.injectFaults(c)
			}
		}, "m1", "m2", "m3")

		trial.Start("m1", StartOptions{})
		run := trial.Ends()

		wantFailed(t, run, "PutBack")
		wantContains(t, "final state", run.FinalState, "is rejected by m1 m3")
		trial.want(rolledBack)
	})
}

// A binary that first starts after its run has ended is still on trial.
func TestTrialBeginsAfterItsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := Swapped(t)
		run := machine.Run()
		run.Status = tracking.Failed
		run.Turns = nil
		setRun(machine, run)
		machine.Edit = func(c *Config) { c.Ready = func(context.Context) error { return errors.New("answers 500") } }

		// The binary crashes three times.
		machine.Boot().Dies()
		for range 2 {
			proc := machine.Boot()
			synctest.Wait() // for what it cleans up
			proc.Dies()
		}

		// The fourth start rolls back.
		if _, err := machine.Start(); !errors.Is(err, ErrKilled) {
			t.Errorf("the fourth start returned %v, want %v from the exec of the previous binary", err, ErrKilled)
		}
		wantInstalled(t, machine, "1.0.0")
	})
}

// setRun replaces the run in the record of machine.
func setRun(machine *Machine, run runstate.Run) {
	t := machine.T
	t.Helper()
	data, err := run.Encode()
	must(t, err)
	_, revision, err := machine.Record.Load(t.Context(), runstate.KeyRun)
	must(t, err)
	_, err = machine.Record.Swap(t.Context(), runstate.KeyRun, revision, data)
	must(t, err)
}

// The next run waits for the end of the trial and reports that, whichever member has started it.
func TestNoTurnDuringATrial(t *testing.T) {
	tiertest.Slow(t)
	tests := []struct {
		startAt   string
		getsReady bool   // the binary on trial becomes ready while the next run waits
		wantTurn  string // the upgrade of m2 in the next run
	}{
		{startAt: "m1", wantTurn: "1.0.0 -> 1.2.0"},
		{startAt: "m2", wantTurn: "1.0.0 -> 1.2.0"},
		{startAt: "m1", getsReady: true, wantTurn: "1.1.0 -> 1.2.0"},
	}
	for _, tt := range tests {
		InBubble(t, "started at "+tt.startAt, func(t *testing.T) {
			trial := newUnreadyTrial(t, nil)
			trial.cancel()

			trial.startHotfix(tt.startAt)
			elapse(trialTime / 2)

			// The run waits for m2, at most until the deadline of its trial.
			status, err := trial.At("m3").Status(trial.Ctx)
			must(t, err)
			waiting := status.Waiting
			if waiting == nil || waiting.Reason != "OnTrial" || waiting.Member != "m2" {
				t.Fatalf("the run waits for %+v, want the trial of m2\n%s", waiting, trial.Machines["m1"].Transcript())
			}
			if deadline := trial.began.Add(trialTime); waiting.Until.After(deadline) {
				t.Errorf("the wait ends at %v, want at the latest %v", waiting.Until, deadline)
			}
			wantEqual(t, "last member with a turn", trial.Machines["m1"].Run().LastMember, "")
			wantEqual(t, "m2 is on trial in the status", status.Members[1].OnTrial, true)

			// m2 withholds its checks. The coordinator relies on that.
			data, _, _ := trial.Record.Load(trial.Ctx, runstate.MemberKey("m2"))
			report, err := runstate.DecodeReport(data)
			must(t, err)
			if report.Checked != nil && report.Checked.Run == status.Run.ID {
				t.Fatalf("checks of m2: got %+v, want none for this run", report.Checked)
			}

			// The run goes on after the trial, with the binary that the trial has left.
			trial.ready.Store(tt.getsReady)
			wantFinished(t, trial.Ends())
			wantVersions(t, trial.Cluster, "m1 1.2.0, m2 1.2.0, m3 1.2.0")
			trial.TranscriptHas("m2 member.prepared", tt.wantTurn)
		})
	}
}

// A paused run stops reporting that it waits for a trial once the trial is over.
func TestWaitForATrialEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trial := newUnreadyTrial(t, nil)
		trial.cancel()
		trial.Start("m1", StartOptions{Skip: []string{"server-ready"}})
		must(t, trial.At("m1").Pause(trial.Ctx, api.PauseOptions{}))
		trial.until(waitsFor("OnTrial"))

		trial.ready.Store(true)

		trial.until(func(run runstate.Run) bool { return run.Waiting == nil })
		trial.want(accepted)
	})
}

// A rollback does not wait for a trial, and does not accept the binary on trial.
func TestRollbackEndsATrial(t *testing.T) {
	tiertest.Slow(t)
	tests := []struct {
		name    string
		askAt   string
		now     bool // the rollback interrupts the run, which is otherwise cancelled first
		healthy bool // the binary on trial is ready, and only waits for MinHealthy
	}{
		{name: "after the run", askAt: "m1"},
		{name: "asked on trial", askAt: "m2"},
		{name: "now", askAt: "m1", now: true},
		{name: "now, of a healthy binary", askAt: "m1", now: true, healthy: true},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			trial := newUnreadyTrial(t, nil)
			if tt.healthy {
				trial.ready.Store(true)
				trial.until(waitsFor("Soaking"))
			}
			if !tt.now {
				trial.cancel()
			}

			asked := time.Now()
			_, err := trial.At(tt.askAt).Rollback(trial.Ctx, api.RollbackOptions{Now: tt.now})
			must(t, err)

			trial.until(func(run runstate.Run) bool {
				return run.Kind == tracking.KindRollback && run.LastMember == "m2"
			})
			if took := time.Since(asked); took > 2*time.Second {
				t.Errorf("m2 got its turn after %v, want at most 2s", took)
			}
			wantFinished(t, trial.Ends())
			trial.want(trialState{version: "1.0.0", floorRaised: false, confirmed: true})
		})
	}
}

// A rollback also ends the trial of a hotfix whose previous binary is not the rollback target.
func TestRollbackPastATrial(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, askAt := range []string{"m1", "m2"} {
		InBubble(t, askAt, func(t *testing.T) {
			// m2 accepts 1.1.0 after its run, and then has the unready hotfix on trial, whose run is cancelled too.
			trial := newUnreadyTrial(t, func(c *Config) {
				if c.Started.Identity.Version == "1.2.0" {
					c.Ready = func(context.Context) error { return errors.New("is worse") }
				}
			})
			trial.cancel()
			trial.ready.Store(true)
			trial.startHotfix("m1")
			trial.until(InState("m2", tracking.Rejoining))
			elapse(time.Second)
			trial.cancel()

			_, err := trial.At(askAt).Rollback(trial.Ctx, api.RollbackOptions{})
			must(t, err)

			wantFinished(t, trial.Ends())
			wantVersions(t, trial.Cluster, "m1 1.0.0, m2 1.0.0, m3 1.0.0")
		})
	}
}

// A rollback that the member on trial refuses leaves its trial alone.
func TestRefusedRollbackEndsNoTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trial := newUnreadyTrial(t, func(c *Config) {
			c.Readable = func(context.Context, string) error { return errors.New("unknown column") }
		})
		trial.cancel()

		wantRollbackRefused(t, trial.Cluster, api.RollbackOptions{},
			Refusal{Reason: "DataNotReadable", Member: "m2", Remedy: "newer release"})

		trial.want(onTrial)
	})
}

// A trial that cannot roll back ends when its time is up, so that a fix can be installed.
func TestTrialWithoutRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for name, forbidRollback := range map[string]func(*Config){
		"no guard": func(c *Config) { c.StartLimit = -1 },
		"closed": func(c *Config) {
			if c.Started.Identity.Version == "1.1.0" {
				_ = c.Started.NoWayBack(context.Background()) // on error it is rolled back, and the test fails
			}
		},
	} {
		InBubble(t, name, func(t *testing.T) {
			trial := newUnreadyTrial(t, forbidRollback)
			trial.cancel()
			elapse(trialTime / 2)
			trial.want(onTrial)

			// The trial ends, and the binary stays without being accepted.
			elapse(trialTime)
			trial.want(trialState{version: "1.1.0", floorRaised: false, confirmed: true})

			trial.startHotfix("m1")
			wantFinished(t, trial.Ends())
		})
	}
}

// A commit does not delete the previous binary while a trial may need it.
func TestNoCommitDuringATrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, proc := UnhealthyOnTrial(t, new(atomic.Bool))
		defer proc.Dies()
		must(t, proc.Unstage(t.Context(), api.UnstageOptions{}))
		synctest.Wait()

		err := proc.Commit(t.Context(), api.CommitOptions{})

		refusal := WantRefusal(t, err, Conflict, "NotFinished")
		wantContains(t, "refusal", refusal.Message, "on trial")
	})
}
