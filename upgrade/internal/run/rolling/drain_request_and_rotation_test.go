package rolling_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// askToDrain repeats the request as the command does, and returns the first final answer, or the last one within limit.
func askToDrain(p *Proc, opt api.DrainOptions, limit time.Duration) error {
	deadline := time.Now().Add(limit)
	for {
		err := p.Drain(p.Ctx, opt)
		if reasonOf(err) != reasons.DrainPending || time.Now().After(deadline) {
			return err
		}
		time.Sleep(250 * time.Millisecond)
	}
}

func mustDrain(t *testing.T, p *Proc) {
	t.Helper()
	if err := askToDrain(p, api.DrainOptions{}, time.Minute); err != nil {
		t.Fatal(err)
	}
}

func reasonOf(err error) string {
	var no *Refusal
	if !errors.As(err, &no) {
		return ""
	}
	return no.Reason
}

// wantRefusal fails the test unless err has that reason, and its message or remedy contains each of texts.
func wantRefusal(t *testing.T, err error, reason string, texts ...string) {
	t.Helper()
	var no *Refusal
	if !errors.As(err, &no) || no.Reason != reason {
		t.Fatalf("want %s, got %v", reason, err)
	}
	for _, text := range texts {
		if !strings.Contains(no.Message+"; "+no.Remedy, text) {
			t.Fatalf("want %q in %q; %q", text, no.Message, no.Remedy)
		}
	}
}

func wantHolder(t *testing.T, run func() runstate.Run, want string) {
	t.Helper()
	if r := run().Restart; situation.Holder(r) != want {
		t.Fatalf("want the holder %q, got %+v", want, r)
	}
}

// reboot stops the member id as SIGTERM would. It starts again after away.
func reboot(f *Cluster, id string, away time.Duration) {
	f.SetDowntime(away)
	p := f.At(id)
	p.Terminate()
	p.End()
	synctest.Wait()
	f.SetDowntime(time.Second)
}

func situationAt(t *testing.T, p *Proc) situation.Situation {
	t.Helper()
	s, err := p.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return situation.Of(&s, s.ObservedAt)
}

func TestDrain(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "all machines at once go one at a time, and change nothing else", func(t *testing.T) {
		f, run := three(t, nil)
		f.MustUpgrade("1.1.0")
		f.Rest()
		before := stored(f)

		var away atomic.Int32
		var all sync.WaitGroup
		for id := range f.Machines {
			all.Go(func() {
				p := f.At(id)
				if err := askToDrain(p, api.DrainOptions{}, time.Hour); err != nil {
					t.Errorf("%s: %v", id, err)
					return
				}
				if away.Add(1) > 1 || f.Leader() == id {
					t.Errorf("%s may stop beside %d others, and %s leads", id, away.Load()-1, f.Leader())
				}

				time.Sleep(time.Minute) // the machine takes its time
				p.Terminate()
				time.Sleep(5 * time.Second)
				away.Add(-1)
			})
		}
		all.Wait()

		ends(t, run, "", "back in service")
		wantOrder(f, "m2 m3 m1") // those of the upgrade
		wantStored(f, before)
	})

	InBubble(t, "the member fails its health route, and calls neither Drain nor Stop", func(t *testing.T) {
		f, _ := three(t, func(c *Config) {
			c.Drain = func(context.Context) (func(), error) { t.Error("Drain was called"); return nil, nil }
			c.Stop = func(context.Context) error { t.Error("Stop was called"); return nil }
		})
		mustDrain(t, f.At("m2"))

		wantRefusal(t, f.At("m2").Healthy(f.Ctx), reasons.Drained)
		f.Must(f.At("m3").Healthy(f.Ctx))
		if sit := situationAt(t, f.At("m3")); sit.Serving.Count != 2 || sit.Severity != situation.Info {
			t.Errorf("%+v", sit)
		}
	})

	InBubble(t, "it waits for Busy", func(t *testing.T) {
		var busy atomic.Bool
		busy.Store(true)
		f, _ := three(t, func(c *Config) {
			c.Busy = func(context.Context) string {
				if busy.Load() {
					return "a backup"
				}
				return ""
			}
		})

		wantRefusal(t, askToDrain(f.At("m2"), api.DrainOptions{}, 2*time.Minute), reasons.DrainPending,
			"m2 is busy: a backup")
		busy.Store(false)
		mustDrain(t, f.At("m2"))
	})

	InBubble(t, "a leader gives up leadership, and again when it is elected", func(t *testing.T) {
		f, _ := three(t, nil)
		mustDrain(t, f.At("m1"))

		for range 3 {
			if f.Leader() == "m1" {
				t.Fatal("the drained member leads")
			}
			f.Sim.Lead("m1")
			f.Rest()
		}
		mustDrain(t, f.At("m1"))
	})

	InBubble(t, "a leader that cannot transfer leadership is drained as the leader", func(t *testing.T) {
		f, run := three(t, nil)
		f.Sim.RefuseTransfers(errors.ErrUnsupported)

		mustDrain(t, f.At("m1"))
		reboot(f, "m1", 20*time.Second)
		ends(t, run, "", "back in service")
	})

	InBubble(t, "a membership that takes health from the health route", func(t *testing.T) {
		f, run := three(t, nil)
		f.Once(inState("m2", tracking.Prepared), func() { f.Sim.SetHealthy("m2", false) })

		f.Must(askToDrain(f.At("m1"), api.DrainOptions{Member: "m2"}, 20*time.Second))
		reboot(f, "m2", 20*time.Second)
		ends(t, run, "", "back in service")
	})

	InBubble(t, "a member that has stopped applying the log", func(t *testing.T) {
		c := NewReplicated(t, App{}, "m1", "m2", "m3")
		c.With("m2", func(r *Replica) { r.Stalled = true })
		c.After(time.Second)

		wantRefusal(t, askToDrain(c.At("m3"), api.DrainOptions{}, 20*time.Second), reasons.DrainPending, "m2 has stopped applying")
		c.Must(askToDrain(c.At("m1"), api.DrainOptions{Member: "m2"}, time.Minute))
	})

	InBubble(t, "a member that the record does not know", func(t *testing.T) {
		f, _ := three(t, nil)
		mustDrain(t, f.At("m2"))
		wantRefusal(t, f.At("m1").Drain(f.Ctx, api.DrainOptions{Member: "m9"}), reasons.NoSuchMember, "m1 m2 m3")
	})

	for _, c := range []struct {
		members []string
		reason  string
	}{
		{members: []string{"m1"}, reason: reasons.QuorumAtRisk},
		{members: []string{"m1", "m2"}, reason: reasons.TwoVoters},
	} {
		InBubble(t, "an outage must be allowed: "+c.reason, func(t *testing.T) {
			f := NewCluster(t, c.members...)
			wantRefusal(t, askToDrain(f.At("m1"), api.DrainOptions{}, time.Minute), c.reason, "--allow-outage")

			f.Must(askToDrain(f.At("m1"), api.DrainOptions{AllowOutage: true}, time.Minute))
			reboot(f, "m1", 20*time.Second)
			ends(t, f.Machines["m1"].Run, "", "back in service")
		})
	}
}

func TestDrainWaitsForOthers(t *testing.T) {
	tiertest.Slow(t)
	// Each harm begins once m2 is drained and before its caller asks again, or else before the first request.
	harms := map[string]func(f *Cluster){
		"has crashed": func(f *Cluster) {
			f.SetDowntime(time.Hour)
			f.At("m3").Dies()
		},
		"is shutting down": func(f *Cluster) {
			f.SetDowntime(time.Hour)
			f.At("m3").Terminate()
			synctest.Wait()
			f.Sim.SetHealthy("m3", true)
		},
	}
	moments := map[string]func(t *testing.T, f *Cluster){
		"from the start": func(*testing.T, *Cluster) {},
		"at the last moment": func(t *testing.T, f *Cluster) {
			wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.DrainPending)
			f.Must(f.At("m2").Until(f.Ctx, inState("m2", tracking.Prepared)))
		},
		"when the command is repeated": func(t *testing.T, f *Cluster) { mustDrain(t, f.At("m2")) },
	}

	for harm, do := range harms {
		for moment, reach := range moments {
			InBubble(t, "another voter "+harm+" "+moment, func(t *testing.T) {
				f, _ := three(t, nil)
				reach(t, f)
				do(f)
				synctest.Wait()

				wantRefusal(t, askToDrain(f.At("m2"), api.DrainOptions{}, 2*time.Minute), reasons.DrainPending, "m3")
			})
		}
	}

	InBubble(t, "a member that is not ready goes first", func(t *testing.T) {
		f, _ := three(t, func(c *Config) {
			if c.Cluster.Self() == "m3" {
				c.Ready = func(context.Context) error { return errors.New("stuck") }
			}
		})

		wantRefusal(t, askToDrain(f.At("m2"), api.DrainOptions{}, time.Minute), reasons.DrainPending, "m3 is not ready")
		mustDrain(t, f.At("m3"))
	})

	InBubble(t, "a drain that can get no turn does not block that of the member for which it waits", func(t *testing.T) {
		f, _ := three(t, nil)
		f.Sim.SetHealthy("m3", false)

		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.DrainPending, "m3")
		f.Must(askToDrain(f.At("m1"), api.DrainOptions{Member: "m3"}, 5*time.Second))
	})

	InBubble(t, "a run", func(t *testing.T) {
		f, run := three(t, nil)
		f.Start("m1", StartOptions{})
		wantRefusal(t, f.At("m1").Drain(f.Ctx, api.DrainOptions{}), reasons.DrainPending, "run "+run().ID)

		f.Ends()
		f.Rest()
		mustDrain(t, f.At("m1"))
	})

	InBubble(t, "upgrades and restarts are refused", func(t *testing.T) {
		f, _ := three(t, nil)
		Stage(t, f.At("m1"), "1.1.0")
		mustDrain(t, f.At("m2"))

		_, err := f.At("m1").Start(f.Ctx, StartOptions{})
		wantRefusal(t, err, reasons.RestartInProgress, "drain of m2", "cancel")
		_, err = f.At("m1").Restart(f.Ctx, api.RestartOptions{Members: []string{"m2"}})
		wantRefusal(t, err, reasons.RestartInProgress, "drain of m2")
	})
}

func TestDrainWithoutCaller(t *testing.T) {
	InBubble(t, "a caller that has gone away leaves no reservation", func(t *testing.T) {
		f, run := three(t, nil)
		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.DrainPending)
		f.Rest()
		if state := run().Restart.Turn.State; state != tracking.Prepared {
			t.Errorf("the turn is %s", state)
		}

		r := ends(t, run, "", "withdrawn")
		if !r.Reserved.IsZero() || r.Ended.Sub(r.Started) > time.Minute {
			t.Errorf("%+v", r)
		}
		f.Must(f.At("m2").Healthy(f.Ctx))
	})

	InBubble(t, "a withdrawal lets the next drain go on, and leaves a reservation alone", func(t *testing.T) {
		f, run := three(t, nil)
		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.DrainPending)
		f.Rest()

		f.Must(f.At("m2").Drain(f.Ctx, api.DrainOptions{Withdraw: true}))
		f.Must(askToDrain(f.At("m3"), api.DrainOptions{Follows: "none"}, 5*time.Second))
		f.Must(f.At("m2").Healthy(f.Ctx))

		f.Must(f.At("m3").Drain(f.Ctx, api.DrainOptions{Withdraw: true}))
		wantHolder(t, run, "m3")
	})

	InBubble(t, "a member that restarts before its reservation is drained again", func(t *testing.T) {
		f, _ := three(t, nil)
		opt := api.DrainOptions{Member: "m2"}
		wantRefusal(t, f.At("m1").Drain(f.Ctx, opt), reasons.DrainPending)
		f.Rest()

		f.SetDowntime(0)
		f.At("m2").Dies()
		synctest.Wait()
		f.Must(askToDrain(f.At("m1"), opt, 5*time.Second))
		wantRefusal(t, f.At("m2").Healthy(f.Ctx), reasons.Drained)
	})
}

func TestReservation(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "time raises the severity, and notifies once, but does not end it", func(t *testing.T) {
		var notices atomic.Int32
		f, run := three(t, func(c *Config) {
			c.MemberTimeout = time.Minute
			c.Notify = func(_ context.Context, n api.Notice) error {
				if n.Type == "drain.overdue" {
					notices.Add(1)
				}
				return nil
			}
		})
		mustDrain(t, f.At("m2"))
		reboot(f, "m2", 15*time.Minute)

		time.Sleep(50 * time.Second)
		if sit := situationAt(t, f.At("m1")); sit.Severity != situation.Info {
			t.Errorf("within MemberTimeout: %+v", sit)
		}

		time.Sleep(5 * time.Minute)
		f.Sim.Lead("m3")
		time.Sleep(5 * time.Minute)
		wantHolder(t, run, "m2")
		if sit := situationAt(t, f.At("m1")); sit.Severity != situation.Critical || notices.Load() != 1 {
			t.Errorf("after MemberTimeout, %d notices: %+v", notices.Load(), sit)
		}
		ends(t, run, "", "back in service")
	})

	InBubble(t, "a new process that is unready or keeps exiting does not end it", func(t *testing.T) {
		var broken atomic.Bool
		f, run := three(t, func(c *Config) {
			c.Ready = func(context.Context) error {
				if broken.Load() && c.Cluster.Self() == "m2" {
					return errors.New("no disk")
				}
				return nil
			}
		})
		mustDrain(t, f.At("m2"))

		broken.Store(true)
		reboot(f, "m2", time.Second)
		time.Sleep(time.Minute)
		for range 5 {
			f.At("m2").Dies()
			time.Sleep(time.Minute)
		}
		wantHolder(t, run, "m2")
		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.DrainPending, "has yet to stay healthy")

		broken.Store(false)
		ends(t, run, "", "back in service")
	})

	InBubble(t, "another binary ends it, since a patch may install one", func(t *testing.T) {
		f, run := three(t, nil)
		f.Machines["m2"].Put("1.1.0")

		mustDrain(t, f.At("m2"))
		reboot(f, "m2", 20*time.Second)
		ends(t, run, "", "back in service")
	})

	InBubble(t, "cancel returns the member to service, and ends the waiting drains", func(t *testing.T) {
		f, run := three(t, nil)
		mustDrain(t, f.At("m2"))

		f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{By: "bob"}))
		cancelled := ends(t, run, reasons.Cancelled, "m2 returns to service, but may still stop")
		f.Must(f.At("m2").Healthy(f.Ctx))

		wantRefusal(t, f.At("m3").Drain(f.Ctx, api.DrainOptions{}), reasons.Cancelled, "cancelled by bob")
		time.Sleep(time.Hour)
		wantRefusal(t, f.At("m3").Drain(f.Ctx, api.DrainOptions{Follows: "none"}), reasons.Cancelled)
		f.Must(askToDrain(f.At("m3"), api.DrainOptions{Follows: cancelled.ID}, time.Minute))
	})

	InBubble(t, "a member that could not start again is not drained", func(t *testing.T) {
		f, run := three(t, func(c *Config) {
			if c.Cluster.Self() == "m2" {
				c.Startable = func(context.Context) error { return errors.New("bad port") }
			}
		})

		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.PrerequisiteFailed, "bad port")
		wantRefusal(t, askToDrain(f.At("m1"), api.DrainOptions{Member: "m2"}, time.Minute), reasons.RestartFailed, "bad port")
		wantHolder(t, run, "")
		f.Must(f.At("m2").Healthy(f.Ctx))
	})
}

func TestDrainAndRollback(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "a blocked rollback names the holder, and goes before the next drain", func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		mustDrain(t, f.At("m2"))

		for _, at := range []string{"m1", "m2"} {
			_, err := f.At(at).Rollback(f.Ctx, api.RollbackOptions{})
			wantRefusal(t, err, reasons.Drained, "m2 is drained", "cancel")
		}
		wantHolder(t, f.Machines["m1"].Run, "m2")

		reboot(f, "m2", 10*time.Second)
		wantRefusal(t, askToDrain(f.At("m3"), api.DrainOptions{}, time.Minute), reasons.DrainPending, "rollback")
		f.MustRollBackTo("1.0.0")
		mustDrain(t, f.At("m3"))
	})

	InBubble(t, "a rollback withdraws a drain without a reservation", func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3")
		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.DrainPending)
		f.Rest()

		f.MustRollBackTo("1.0.0")
		f.Must(askToDrain(f.At("m2"), api.DrainOptions{Follows: "none"}, time.Minute))
	})

	for name, stop := range map[string]func(*Cluster){
		"running": func(*Cluster) {},
		"down":    func(f *Cluster) { reboot(f, "m2", time.Hour) },
	} {
		InBubble(t, "five voters roll back beside a holder that is "+name, func(t *testing.T) {
			f := Upgraded(t, "m1", "m2", "m3", "m4", "m5")
			mustDrain(t, f.At("m2"))
			stop(f)

			r := f.RollsBack("m3", api.RollbackOptions{})
			if got := f.Versions(); got != "m1 1.0.0, m2 1.1.0, m3 1.0.0, m4 1.0.0, m5 1.0.0" || f.Leader() == "m2" {
				t.Fatalf("%s, led by %s: %s", got, f.Leader(), r.FinalState)
			}
			wantHolder(t, f.Machines["m1"].Run, "m2")
		})
	}

	InBubble(t, "cancel applies to a rollback that makes progress beside a holder", func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3", "m4", "m5")
		mustDrain(t, f.At("m2"))
		_, err := f.At("m3").Rollback(f.Ctx, api.RollbackOptions{})
		f.Must(err)

		f.Must(f.At("m5").Unstage(f.Ctx, api.UnstageOptions{}))
		f.AwaitRemoved()
		wantHolder(t, f.Machines["m1"].Run, "m2")
	})

	InBubble(t, "a rollback that loses a voter waits for the holder, and cancel then applies to the drain", func(t *testing.T) {
		f := Upgraded(t, "m1", "m2", "m3", "m4", "m5")
		run := f.Machines["m1"].Run
		mustDrain(t, f.At("m2"))

		f.Once(InState("m3", tracking.Prepared), func() { f.Sim.SetHealthy("m4", false) })
		_, err := f.At("m1").Rollback(f.Ctx, api.RollbackOptions{})
		f.Must(err)
		time.Sleep(time.Minute)

		r := run()
		if w := r.WaitsFor(); w == nil || !strings.Contains(w.Message, "m2 is drained") || !strings.Contains(w.Do, "cancel") {
			t.Fatalf("it waits for %+v", w)
		}
		if got := f.Machines["m3"].Installed(); got != "1.1.0" {
			t.Fatalf("m3 was rolled back to %s without a quorum", got)
		}

		f.Must(f.At("m1").Unstage(f.Ctx, api.UnstageOptions{}))
		time.Sleep(time.Minute)
		if got := f.Machines["m3"].Installed(); got != "1.0.0" || run().Wish == tracking.Cancel {
			t.Fatalf("m3 has %s:\n%s", got, f.Machines["m1"].Transcript())
		}
	})
}

func TestDrainInFleet(t *testing.T) {
	tiertest.Slow(t)
	InBubble(t, "all machines at once go one at a time", func(t *testing.T) {
		f := NewServers(t, nil, "m1", "m2", "m3")

		var away atomic.Int32
		var all sync.WaitGroup
		for _, id := range []string{"m1", "m2", "m3"} {
			all.Go(func() {
				if err := askToDrain(f.At(id), api.DrainOptions{}, time.Hour); err != nil || away.Add(1) > 1 {
					t.Errorf("%s, with %d away: %v", id, away.Load(), err)
				}
				time.Sleep(time.Minute)
				away.Add(-1)
				f.At(id).Terminate()
			})
		}
		all.Wait()
		ends(t, f.Run, "", "back in service")
	})

	InBubble(t, "the reservation outlives an eviction, which fails the other drains", func(t *testing.T) {
		f := NewServers(t, nil, "m1", "m2", "m3", "m4", "m5")
		mustDrain(t, f.At("m2"))
		f.Terminate("m2")

		wantRefusal(t, askToDrain(f.At("m3"), api.DrainOptions{}, time.Minute), reasons.DrainPending, "drain of m2")
		wantRefusal(t, askToDrain(f.At("m3"), api.DrainOptions{}, time.Hour), reasons.DrainLost, "m2", "cancel")
		time.Sleep(5 * time.Minute)
		wantHolder(t, f.Run, "m2")
		if sit := situationAt(t, f.At("m1")); sit.Severity != situation.Critical {
			t.Errorf("%+v", sit)
		}

		f.Start("m2")
		ends(t, f.Run, "", "back in service")
		mustDrain(t, f.At("m3"))
	})

	InBubble(t, "a rollback goes on beside the holder, which catches up after its return", func(t *testing.T) {
		f := NewSignedServers(t, nil, "m1", "m2", "m3", "m4", "m5")
		f.Upgrade("m1", "1.1.0")
		mustDrain(t, f.At("m2"))

		_, err := f.At("m2").Rollback(f.Ctx, api.RollbackOptions{})
		if err != nil {
			t.Fatal(err)
		}
		f.Ends(tracking.Finished)
		f.Rest(time.Minute)
		f.Have("m1 1.0.0, m2 1.1.0, m3 1.0.0, m4 1.0.0, m5 1.0.0")
		wantHolder(t, f.Run, "m2")

		f.At("m2").Terminate()
		ends(t, f.Run, "", "back in service")
		f.Rest(time.Minute)
		f.Have("m1 1.0.0, m2 1.0.0, m3 1.0.0, m4 1.0.0, m5 1.0.0")
	})

	InBubble(t, "a rollback is blocked if too few would serve", func(t *testing.T) {
		f := NewServers(t, func(_ string, c *Config) { c.MinAvailable = "2" }, "m1", "m2", "m3")
		f.Upgrade("m1", "1.1.0")
		mustDrain(t, f.At("m2"))

		_, err := f.At("m1").Rollback(f.Ctx, api.RollbackOptions{})
		wantRefusal(t, err, reasons.Drained, "m2 is drained", "cancel")
	})

	InBubble(t, "a new machine catches up beside a reservation", func(t *testing.T) {
		f := NewServers(t, nil, "m1", "m2", "m3", "m4")
		f.Upgrade("m1", "1.1.0")
		mustDrain(t, f.At("m2"))

		f.Add("m5", "1.0.0")
		f.Rest(2 * time.Minute)
		f.Have("m1 1.1.0, m2 1.1.0, m3 1.1.0, m4 1.1.0, m5 1.1.0")
		wantHolder(t, f.Run, "m2")
	})
}
