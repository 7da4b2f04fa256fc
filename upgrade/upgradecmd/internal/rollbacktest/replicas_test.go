package rollbacktest

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

var (
	// summed is an application with a checksum.
	summed = enginetest.App{Scheme: func(*enginetest.Replica) string { return "sum" }}

	errUnknownKind = errors.New("unknown kind of entry")
)

// A newKind is a stretch of the log whose entries 1.0.0 does not know.
type newKind struct {
	last, from, to atomic.Uint64
	silent         bool     // 1.0.0 ignores them without an error
	snapshots      []string // these members find them in a snapshot
}

// app returns base with an Apply that mishandles those entries.
func (k *newKind) app(base enginetest.App) enginetest.App {
	base.Apply = func(r *enginetest.Replica, index uint64) (uint64, error) {
		k.last.Store(max(k.last.Load(), index))
		known := r.New || index < k.from.Load() || index >= k.to.Load()
		known = known || slices.Contains(k.snapshots, r.Member)
		switch {
		case known:
			return index, nil
		case k.silent:
			return 0, nil
		}
		return 0, errUnknownKind
	}
	return base
}

// write lets clients write such entries for five seconds.
func (k *newKind) write(s *scene) {
	k.from.Store(k.last.Load() + 1)
	k.to.Store(k.last.Load() + 21)
	s.after(10 * time.Second)
}

// holdRollback rolls back an upgrade that has written new entries, and checks that only one member loses them.
func (s *scene) holdRollback(k *newKind) {
	s.t.Helper()
	s.install("1.1.0")
	k.write(s)

	s.want(alarm, "rollback --watch", "its snapshots wait until", "resume", "cancel", "or it has healed")
	s.after(time.Minute)
	s.wantVersions("1.0.0 1.1.0 1.1.0")
	if wrong := s.cluster.Wrong(s.ids...); len(wrong) != 1 {
		s.t.Fatalf("%v have lost writes", wrong)
	}
}

func TestRollbackThatLosesWritesIsHeld(t *testing.T) {
	for name, c := range map[string]struct {
		app    enginetest.App
		silent bool
	}{
		"errors and a checksum": {app: summed},
		"only a checksum":       {app: summed, silent: true},
		"only errors":           {},
	} {
		t.Run(name, func(t *testing.T) {
			k := &newKind{silent: c.silent}
			play(t, onlyRaft, k.app(c.app), func(s *scene) {
				s.holdRollback(k)
				s.reboot("m1")
				s.want(upgradecmd.CodePaused, "status --exit-code", "severity=critical")

				s.want(upgradecmd.CodeRefused, "rollback --to 1.1.0 --skip-check nonsense")
				s.want(upgradecmd.CodePaused, "status --exit-code")
				s.follow("rollback --to 1.1.0", "")
				s.wantHealthy("1.1.0")
				s.want(0, "history", "cancelled")

				s.want(alarm, "rollback --to 1.0.0 --watch")
				if wrong := s.cluster.Wrong(s.ids...); len(wrong) != 1 {
					s.t.Errorf("in a second rollback, %v have lost writes", wrong)
				}
			})
		})
	}
}

func TestRollbackPastAnUnfinishedFixIsHeld(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(summed), func(s *scene) {
		s.installUnderAlarm("1.1.0")
		k.write(s)
		s.want(0, "stage "+s.release("1.2.0"))
		s.want(0, "start --pause-after 1")
		s.after(2 * time.Minute)
		s.run("cancel")

		s.want(alarm, "rollback --to 1.0.0 --watch", "or it has healed")
		if wrong := s.cluster.Wrong(s.ids...); len(wrong) != 1 {
			s.t.Errorf("%v have lost writes", wrong)
		}
	})
}

// Damage from before the release says nothing against its other replicas.
func TestEarlierDamageKeepsTheComparison(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(summed), func(s *scene) {
		s.install("1.1.0")
		note := `{"text":"0.9.0 has lost a write","lasting":true}`
		hosttest.WriteFile(s.t, filepath.Dir(s.machine("m3").Path), ".kvd.damaged", note)
		s.reboot("m3")
		k.write(s)

		s.want(alarm, "rollback --watch", "or it has healed")
		s.wantVersions("1.0.0 1.1.0 1.1.0")
	})
}

func TestDamagedMembersDoNotOutvoteTheFix(t *testing.T) {
	for name, decide := range map[string]func(*scene){
		"after cancel": func(s *scene) { s.run("cancel") },
		"after resume": func(s *scene) {
			s.want(0, "resume")
			s.after(2 * time.Minute)
			s.wantVersions("1.0.0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			k := new(newKind)
			play(t, onlyRaft, k.app(summed), func(s *scene) {
				s.holdRollback(k)
				decide(s)
				s.after(time.Minute)

				s.want(0, s.release("1.2.0"))
				s.wantHealthy("1.2.0")
			})
		})
	}
}

// A client sends its lost writes again. The damaged replicas apply them, and only the healed one finds a conflict.
func TestDamagedMembersDoNotOutvoteConflictsOfTheFix(t *testing.T) {
	var resent atomic.Uint64 // the first of those entries
	isConflict := func(r *enginetest.Replica, index uint64) bool {
		first := resent.Load()
		return r.New && first > 0 && index >= first && index%4 == 0
	}

	k := new(newKind)
	play(t, onlyRaft, withErrors(k.app(enginetest.App{}), isConflict), func(s *scene) {
		s.holdRollback(k)
		s.want(0, "resume")
		s.after(2 * time.Minute)

		resent.Store(k.last.Load())
		s.want(0, s.release("1.2.0"))
		s.after(5 * time.Minute)
		s.wantVersions("1.2.0")
		s.want(0, "status --exit-code", "severity=ok")
	})
}

func TestFixThatRejectsEveryEntryFailsWithoutWitnesses(t *testing.T) {
	isBroken := func(r *enginetest.Replica, _ uint64) bool { return r.Version == "1.2.0" }

	k := new(newKind)
	play(t, onlyRaft, withErrors(k.app(enginetest.App{}), isBroken), func(s *scene) {
		s.holdRollback(k)
		s.want(0, "resume")
		s.after(2 * time.Minute)

		s.want(upgradecmd.CodeFailed, s.release("1.2.0"), "has rejected every log entry")
		s.wantVersions("1.0.0")
	})
}

// The operator accepts that 1.0.0 differs from 1.1.0, but not that its replicas differ from each other.
func TestResumedRollbackReportsReplicasThatDisagree(t *testing.T) {
	for name, c := range map[string]struct {
		snapshots []string // the order is m1, m3, m2
		minority  string
	}{
		"the last member has a snapshot":   {snapshots: []string{"m2"}, minority: "m2"},
		"the second member has a snapshot": {snapshots: []string{"m3"}, minority: "m3"},
		"only the first has lost writes":   {snapshots: []string{"m2", "m3"}, minority: "m1"},
	} {
		t.Run(name, func(t *testing.T) {
			k := &newKind{silent: true, snapshots: c.snapshots}
			play(t, onlyRaft, k.app(summed), func(s *scene) {
				s.holdRollback(k)
				s.want(0, "resume")
				s.after(2 * time.Minute)

				s.wantVersions("1.0.0")
				s.want(alarm, "status --exit-code", "severity=critical", c.minority+" has a damaged replica")
			})
		})
	}
}

// Resuming would cost the other members their writes, so it never comes first.
func TestAdviceIfTheNewerVersionIsUnderAnAlarm(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(summed), func(s *scene) {
		s.installUnderAlarm("1.1.0")
		k.write(s)
		s.want(alarm, "rollback --watch", "or it has healed")

		if advice := s.advice(); advice[0] != "cancel" {
			s.t.Fatalf("the status suggests %q", advice)
		}
		s.run("cancel")
		s.follow("FILE", "1.2.0")
		s.wantHealthy("1.2.0")
	})
}

func TestAdviceAfterACancelledRollback(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(summed), func(s *scene) {
		s.holdRollback(k)
		s.run("cancel")
		s.after(time.Minute)

		s.want(alarm, "status --exit-code", "severity=critical")
		s.follow("rollback --to 1.1.0", "")
		s.wantHealthy("1.1.0")
	})
}

func TestAutomaticRollbackReportsLostWrites(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(summed), func(s *scene) {
		s.install("1.1.0", "--bake-time", "1h")
		k.write(s)
		s.keepCrashing("m3")
		s.after(3 * time.Minute)
		s.wantVersions("1.0.0")
		s.want(alarm, "status --exit-code", "severity=critical")

		s.follow("FILE", "1.2.0")
		s.wantHealthy("1.2.0")
	})
}

func TestRollbackOfAnUnfinishedUpgradeIsHeld(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(summed), func(s *scene) {
		s.cancelInLeadersTrial()
		k.write(s)

		s.want(alarm, "rollback --watch", "or it has healed")
		s.after(time.Minute)
		s.wantVersions("1.0.0 1.1.0 1.0.0")

		s.run("cancel")
		s.want(alarm, "status --exit-code", "severity=critical")
		s.follow("FILE", "1.2.0")
		s.wantHealthy("1.2.0")
	})
}

func TestHarmlessErrorsHoldNoRollback(t *testing.T) {
	conflicts := func(_ *enginetest.Replica, index uint64) (uint64, error) {
		if index%7 == 0 {
			return 0, errors.New("the key exists")
		}
		return index, nil
	}
	for name, app := range map[string]enginetest.App{
		"conflicts":                 {Apply: conflicts},
		"conflicts, and a checksum": {Apply: conflicts, Scheme: summed.Scheme},
		"a state on disk":           {Apply: conflicts, OnDisk: true},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, onlyRaft, app, func(s *scene) {
				s.install("1.1.0")
				if output := s.want(0, "rollback --watch"); strings.Contains(output, "warning") {
					s.t.Error("the rollback has warned")
				}
				s.after(time.Minute)
				s.want(0, "status --exit-code", "severity=ok")
			})
		})
	}
}

func TestRollbackDoesNotWaitForAChecksum(t *testing.T) {
	var hangs atomic.Bool
	app := enginetest.App{Hook: func(_ *enginetest.Replica, correct enginetest.ChecksumFunc) enginetest.ChecksumFunc {
		return func(ctx context.Context, at tracking.Revision) (string, []byte, error) {
			if hangs.Load() {
				<-ctx.Done()
				return "", nil, ctx.Err()
			}
			return correct(ctx, at)
		}
	}}
	play(t, onlyRaft, app, func(s *scene) {
		s.install("1.1.0")
		hangs.Store(true)

		began := time.Now()
		s.want(0, "rollback --watch", "could not be compared")
		if took := time.Since(began); took > 45*time.Second {
			s.t.Errorf("the rollback took %v", took)
		}
		s.wantHealthy("1.0.0")
	})
}

func TestRollbackFromDivergingReplicasIsNotHeld(t *testing.T) {
	var last, from atomic.Uint64
	app := summed
	app.Apply = func(r *enginetest.Replica, index uint64) (uint64, error) {
		last.Store(max(last.Load(), index))
		if r.New && r.Member != "m1" && from.Load() > 0 && index > from.Load() {
			return 0, errUnknownKind
		}
		return index, nil
	}
	play(t, onlyRaft, app, func(s *scene) {
		s.install("1.1.0")
		from.Store(last.Load())
		s.after(time.Minute)
		s.want(alarm, "status --exit-code")

		s.follow("rollback", "")
		s.wantHealthy("1.0.0")
	})
}

// A release that has corrupted all replicas alike raises no alarm, and the rollback that heals them differs too.
func TestResumeContinuesARollbackThatHeals(t *testing.T) {
	var last, wrong atomic.Uint64
	app := summed
	app.Apply = func(r *enginetest.Replica, index uint64) (uint64, error) {
		last.Store(max(last.Load(), index))
		if r.New && index == wrong.Load() {
			return 0, nil
		}
		return index, nil
	}
	play(t, onlyRaft, app, func(s *scene) {
		s.install("1.1.0")
		wrong.Store(last.Load() + 1)
		s.after(time.Minute)

		s.want(alarm, "rollback --watch")
		if !slices.Contains(s.advice(), "resume") {
			s.t.Error("the status does not suggest resume")
		}
		s.want(0, "resume")
		s.after(2 * time.Minute)
		s.wantHealthy("1.0.0")
	})
}

func TestAcceptedDifferenceHidesNoLaterDamage(t *testing.T) {
	k := new(newKind)
	play(t, onlyRaft, k.app(summed), func(s *scene) {
		s.holdRollback(k)
		s.want(0, "resume")
		s.after(2 * time.Minute)
		if transcript := s.want(0, "status --exit-code"); strings.Count(transcript, "Z alarm on") != 1 {
			s.t.Error("the other members have raised the accepted alarm again")
		}

		s.cancelInLeadersTrial()
		k.write(s)
		s.want(alarm, "status --exit-code", "m1 has a damaged replica")
	})
}
