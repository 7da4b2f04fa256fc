package turn_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// hiddenReplacer is a custom Replacer that prepares its file at a path unknown to the engine.
type hiddenReplacer struct {
	Replacer
	program Program
}

func useHiddenReplacer(c *Config) {
	c.Replacer = hiddenReplacer{&Executable{Program: c.Started.Program}, c.Started.Program}
}

func (h hiddenReplacer) path() string { return filepath.Join(h.program.Dir(), ".hidden") }

func (h hiddenReplacer) Prepare(ctx context.Context, release archive.Verified) (Prepared, error) {
	prepared, err := h.Replacer.Prepare(ctx, release)
	if err != nil {
		return prepared, err
	}
	prepared.Path = h.path()
	return prepared, os.Rename(h.program.NextPath(), h.path())
}

func (h hiddenReplacer) Commit(ctx context.Context) error {
	if err := os.Rename(h.path(), h.program.NextPath()); err != nil {
		return err
	}
	return h.Replacer.Commit(ctx)
}

func (h hiddenReplacer) Discard(ctx context.Context) error {
	os.Remove(h.path())
	return h.Replacer.Discard(ctx)
}

// A binary that an operator installs over the new one stays, whatever happened to the new one. A rename that was lost
// is repeated.
func TestManualRepair(t *testing.T) {
	tiertest.Need(t, tiertest.CI)

	// installNew returns a machine whose old process has installed 1.1.0 and exited.
	installNew := func(t *testing.T, edit func(*Config)) *Machine {
		machine := NewMachine(t)
		machine.Edit = edit
		proc := machine.Boot()
		startUpgrade(t, proc, "1.1.0")
		<-proc.Ended
		return machine
	}

	// What has happened to the new binary before the repair.
	newIdentity := Identity{Product: "kvd", Version: "1.1.0"}
	histories := map[string]func(*testing.T, *Machine){
		"it was never started": func(*testing.T, *Machine) {},
		"it hung, and was stopped": func(t *testing.T, machine *Machine) {
			started, err := BootAt(machine.Path, newIdentity, guard.Process{})
			must(t, err)
			started.AskedToEnd()
		},
		"it hung, and was killed": func(t *testing.T, machine *Machine) {
			gone := make(chan struct{})
			_, err := BootAt(machine.Path, newIdentity, guard.Process{Gone: gone})
			must(t, err)
			close(gone)
		},
	}
	replacers := map[string]func(*Config){
		"":                   nil,
		", another Replacer": useHiddenReplacer,
	}
	repairs := []struct {
		name        string
		repair      func(*testing.T, *Machine)
		wantVersion string
	}{
		{
			name: "the old one, by cp",
			repair: func(t *testing.T, machine *Machine) {
				must(t, os.WriteFile(machine.Path, []byte(Script("1.0.0")), 0o755))
			},
			wantVersion: "1.0.0",
		},
		{
			name:        "the old one, by mv",
			repair:      func(t *testing.T, machine *Machine) { must(t, os.Rename(previousOf(machine), machine.Path)) },
			wantVersion: "1.0.0",
		},
		{
			name:        "a fixed one",
			repair:      func(_ *testing.T, machine *Machine) { machine.Put("1.2.0") },
			wantVersion: "1.2.0",
		},
	}
	for _, tt := range repairs {
		for history, happen := range histories {
			for replacer, useReplacer := range replacers {
				InBubble(t, tt.name+", "+history+replacer, func(t *testing.T) {
					machine := installNew(t, useReplacer)
					happen(t, machine)
					synctest.Wait()

					tt.repair(t, machine)
					run := machine.RunToEnd()

					wantInstalled(t, machine, tt.wantVersion)
					wantFailed(t, run, "WrongDigest")
				})
			}
		}
	}

	// The new binary's first write makes the rename durable, so it can be lost only before that binary starts.
	InBubble(t, "a power cut takes the rename back, it was never started", func(t *testing.T) {
		machine := installNew(t, nil)
		synctest.Wait()

		must(t, os.Rename(machine.Path, filepath.Join(filepath.Dir(machine.Path), ".kvd.upgrade")))
		must(t, os.Link(previousOf(machine), machine.Path))
		run := machine.RunToEnd()

		wantInstalled(t, machine, "1.1.0")
		wantFinished(t, run)
	})
}

// A manualOutcome is how an upgrade to 1.1.0 may end after a manual installation on one member.
type manualOutcome int

const (
	// The run finishes, and every member has the release.
	runFinishes manualOutcome = iota
	// The turn of that member fails, and the manually installed binary stays.
	binaryStays
	// The member continues during the manual installation, and may already have prepared the new binary or made its
	// last check. Either the run finishes, or it fails and the manually installed binary stays.
	eitherOutcome
)

// A turn replaces only the binary that was running when the run began. Any other binary stays, whether or not it was
// started, and in any state of the turn. The release's own binary counts as installed.
func TestManualInstallStays(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	matrix := tiertest.NewMatrix(t, "before its turn, 1.3.0, started", "granted, 1.3.0", "claimed, 1.3.0",
		"prepared, 1.3.0", "restarting, 1.3.0", "before its turn, 1.1.0", "prepared, 1.1.0, started",
		"before its turn, 1.0.0", "prepared, 1.0.0")

	// The moments at which the binary is installed on m3.
	moments := map[string]func(runstate.Run) bool{
		"before its turn": InState("m2", tracking.Claimed),
		"granted":         InState("m3", tracking.Granted),
		"claimed":         InState("m3", tracking.Claimed),
		"prepared":        InState("m3", tracking.Prepared),
		"restarting":      InState("m3", tracking.Restarting),
	}
	tests := []struct {
		when    string
		version string
		started bool // m3 is restarted with that binary
		want    manualOutcome

		commitMayDetect bool // at the last moment, Commit detects the change, and the reason is RestartFailed
	}{
		// An unrelated binary always stays.
		{when: "before its turn", version: "1.3.0", want: binaryStays},
		{when: "before its turn", version: "1.3.0", started: true, want: binaryStays},
		{when: "granted", version: "1.3.0", want: binaryStays},
		{when: "granted", version: "1.3.0", started: true, want: binaryStays},
		{when: "claimed", version: "1.3.0", want: binaryStays},
		{when: "claimed", version: "1.3.0", started: true, want: binaryStays},
		{when: "prepared", version: "1.3.0", want: binaryStays},
		{when: "prepared", version: "1.3.0", started: true, want: binaryStays},
		{when: "restarting", version: "1.3.0", want: binaryStays, commitMayDetect: true},
		{when: "restarting", version: "1.3.0", started: true, want: binaryStays, commitMayDetect: true},

		// The release's own binary counts as installed.
		{when: "before its turn", version: "1.1.0", want: runFinishes},
		{when: "before its turn", version: "1.1.0", started: true, want: runFinishes},
		{when: "granted", version: "1.1.0", want: eitherOutcome},
		{when: "granted", version: "1.1.0", started: true, want: runFinishes},
		{when: "claimed", version: "1.1.0", want: eitherOutcome},
		{when: "claimed", version: "1.1.0", started: true, want: runFinishes},
		{when: "prepared", version: "1.1.0", want: eitherOutcome},
		{when: "prepared", version: "1.1.0", started: true, want: runFinishes},
		{when: "restarting", version: "1.1.0", want: eitherOutcome},
		{when: "restarting", version: "1.1.0", started: true, want: eitherOutcome},

		// Another copy of the running binary is replaced only if it was started, or installed before the new one was
		// prepared. A change between Commit's last check and its rename cannot be detected.
		{when: "before its turn", version: "1.0.0", want: runFinishes},
		{when: "before its turn", version: "1.0.0", started: true, want: runFinishes},
		{when: "granted", version: "1.0.0", want: eitherOutcome},
		{when: "granted", version: "1.0.0", started: true, want: runFinishes},
		{when: "claimed", version: "1.0.0", want: eitherOutcome},
		{when: "claimed", version: "1.0.0", started: true, want: runFinishes},
		{when: "prepared", version: "1.0.0", want: binaryStays},
		{when: "prepared", version: "1.0.0", started: true, want: runFinishes},
		{when: "restarting", version: "1.0.0", want: eitherOutcome},
		{when: "restarting", version: "1.0.0", started: true, want: eitherOutcome},
	}
	for _, tt := range tests {
		test := func(t *testing.T) {
			cluster := NewCluster(t, "m1", "m2", "m3")
			m3 := cluster.Machines["m3"]
			cluster.Once(moments[tt.when], func() {
				m3.Put(tt.version)
				if tt.started {
					cluster.At("m3").Kill(ErrKilled)
				}
			})

			cluster.Start("m1", StartOptions{})
			run := cluster.Ends()

			switch {
			case tt.want == binaryStays:
				wantEqual(t, "failed member", run.FailedMember, "m3")
				if detectedByCommit := tt.commitMayDetect && run.Reason == "RestartFailed"; !detectedByCommit {
					wantFailed(t, run, "WrongDigest")
				}
				wantVersions(t, cluster, "m1 1.0.0, m2 1.1.0, m3 "+tt.version)
				previous, _ := os.ReadFile(previousOf(m3))
				if tt.version != "1.0.0" && string(previous) == Script(tt.version) {
					t.Errorf("%s is kept as the previous binary, want it only at the path", tt.version)
				}
			case tt.want == eitherOutcome && run.Status == tracking.Failed:
				wantInstalled(t, m3, tt.version)
			default:
				wantFinished(t, run)
				wantVersions(t, cluster, "m1 1.1.0, m2 1.1.0, m3 1.1.0")
			}
		}

		name := tt.when + ", " + tt.version
		if tt.started {
			name += ", started"
		}
		matrix.Run(name, func(t *testing.T) { synctest.Test(t, test) })
	}
}

// A member whose binary was replaced after its turn is not reported as running the release when the run ends.
func TestManualInstallAfterTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := NewCluster(t, "m1", "m2", "m3")
		cluster.Once(InState("m3", tracking.Claimed), func() { // m2 has had its turn
			cluster.Machines["m2"].Put("1.0.0")
			cluster.At("m2").Kill(ErrKilled)
		})

		cluster.Start("m1", StartOptions{})
		run := cluster.Ends()

		wantFailed(t, run, "WrongDigest")
		wantEqual(t, "failed member", run.FailedMember, "m2")
		wantVersions(t, cluster, "m1 1.0.0, m2 1.0.0, m3 1.1.0")
	})
}

// Installing the release manually at the last moment is not mistaken for a half-finished Commit, which would restore an
// older binary.
func TestManualReleaseAtLastMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine := Swapped(t)
		machine.RunToEnd() // 1.0.0 is the previous binary now
		machine.Edit = func(c *Config) {
			c.Stop = func(context.Context) error {
				machine.Put("1.2.0")
				return nil
			}
		}
		proc := machine.Boot()

		startUpgrade(t, proc, "1.2.0")
		<-proc.Ended
		run := machine.RunToEnd()

		wantInstalled(t, machine, "1.2.0")
		wantFinished(t, run)
	})
}

// copyHook calls act once, when capabilities are next copied to a new binary.
type copyHook struct {
	capabilities.File
	act func()
}

func (h *copyHook) Copy(ctx context.Context, dst, src string) error {
	if act := h.act; act != nil {
		h.act = nil
		act()
	}
	return h.File.Copy(ctx, dst, src)
}

// A binary that is installed while the new one is being prepared is treated like one that was installed earlier.
func TestManualInstallWhilePreparing(t *testing.T) {
	tests := []struct {
		version     string // installed manually during the upgrade from 1.0.0 to 1.1.0
		wantVersion string
		wantStatus  tracking.Status
		wantReason  string
	}{
		{version: "1.3.0", wantVersion: "1.3.0", wantStatus: tracking.Failed, wantReason: "WrongDigest"},
		{version: "1.1.0", wantVersion: "1.1.0", wantStatus: tracking.Finished},
		{version: "1.0.0", wantVersion: "1.1.0", wantStatus: tracking.Finished},
	}
	for _, tt := range tests {
		InBubble(t, tt.version, func(t *testing.T) {
			machine := NewMachine(t)
			hook := &copyHook{act: func() { machine.Put(tt.version) }}
			machine.Edit = func(c *Config) { c.Capabilities = hook }
			proc := machine.Boot()

			startUpgrade(t, proc, "1.1.0")
			run, err := proc.EndOfRun()
			if err != nil { // the process exits for the new binary
				<-proc.Ended
				run = machine.RunToEnd()
			}

			if hook.act != nil {
				t.Error("the manual installation did not take place")
			}
			wantInstalled(t, machine, tt.wantVersion)
			wantEqual(t, "status of the run", run.Status, tt.wantStatus)
			wantEqual(t, "reason", run.Reason, tt.wantReason)
		})
	}
}

// A rollback does not replace a manually installed binary either.
func TestManualInstallStaysInRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	firstTurnOfRollback := func(run runstate.Run) bool {
		return run.Kind == tracking.KindRollback && len(run.Turns) > 0 && run.Turns[0].State == tracking.Claimed
	}
	for name, started := range map[string]bool{"only installed": false, "started": true} {
		InBubble(t, name, func(t *testing.T) {
			cluster := Upgraded(t, "m1", "m2", "m3")
			var leader string // it goes last, so its turn is still to come
			cluster.Once(firstTurnOfRollback, func() {
				leader = cluster.Leader()
				cluster.Machines[leader].Put("1.3.0")
				if started {
					cluster.At(leader).Kill(ErrKilled)
				}
			})

			_, err := cluster.At("m1").Rollback(cluster.Ctx, api.RollbackOptions{})
			must(t, err)
			run := cluster.Ends()

			wantFailed(t, run, "WrongDigest")
			wantEqual(t, "failed member", run.FailedMember, leader)
			wantInstalled(t, cluster.Machines[leader], "1.3.0")
		})
	}
}

// A process runs the checks without recording its binary in the journal. A manually installed binary
// then gets that information from the member's report.
func TestManualInstallAfterOlderLibrary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := NewCluster(t, "m1", "m2", "m3")
		m3 := cluster.Machines["m3"]
		cluster.Once(InState("m2", tracking.Claimed), func() {
			m3.ReplaceFile(".kvd.upgrade.json", "") // as if the checks had written no journal
			m3.Put("1.3.0")
			cluster.At("m3").Kill(ErrKilled)
		})

		cluster.Start("m1", StartOptions{})
		run := cluster.Ends()

		wantFailed(t, run, "WrongDigest")
		wantEqual(t, "failed member", run.FailedMember, "m3")
		wantInstalled(t, m3, "1.3.0")
	})
}
