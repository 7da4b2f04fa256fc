package turn_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// hiddenReplacer is a custom Replacer that prepares its file at a path unknown to the engine.
type hiddenReplacer struct {
	Replacer
	p Program
}

func (h hiddenReplacer) path() string { return filepath.Join(h.p.Dir(), ".hidden") }

func (h hiddenReplacer) Prepare(ctx context.Context, v archive.Verified) (Prepared, error) {
	p, err := h.Replacer.Prepare(ctx, v)
	if err == nil {
		p.Path, err = h.path(), os.Rename(h.p.NextPath(), h.path())
	}
	return p, err
}

func (h hiddenReplacer) Commit(ctx context.Context) error {
	if err := os.Rename(h.path(), h.p.NextPath()); err != nil {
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
	starts := map[string]func(t *testing.T, m *Machine){
		"it was never started": func(*testing.T, *Machine) {},
		"it hung, and was stopped": func(t *testing.T, m *Machine) {
			s, err := BootAt(m.Path, Identity{Product: "kvd", Version: "1.1.0"}, Process{})
			if err != nil {
				t.Fatal(err)
			}
			s.AskedToEnd()
		},
		"it hung, and was killed": func(t *testing.T, m *Machine) {
			gone := make(chan struct{})
			if _, err := BootAt(m.Path, Identity{Product: "kvd", Version: "1.1.0"}, Process{Gone: gone}); err != nil {
				t.Fatal(err)
			}
			close(gone)
		},
	}
	previous := func(m *Machine) string { return filepath.Join(filepath.Dir(m.Path), ".kvd.previous") }
	for name, c := range map[string]struct {
		do   func(t *testing.T, m *Machine)
		want string // the version that is installed in the end
	}{
		"the old one, by cp": {func(t *testing.T, m *Machine) {
			if err := os.WriteFile(m.Path, []byte(Script("1.0.0")), 0o755); err != nil {
				t.Fatal(err)
			}
		}, "1.0.0"},
		"the old one, by mv": {func(t *testing.T, m *Machine) {
			if err := os.Rename(previous(m), m.Path); err != nil {
				t.Fatal(err)
			}
		}, "1.0.0"},
		"a fixed one": {func(t *testing.T, m *Machine) { m.Put("1.2.0") }, "1.2.0"},
		"a power cut takes the rename back": {func(t *testing.T, m *Machine) {
			next := filepath.Join(filepath.Dir(m.Path), ".kvd.upgrade")
			if err := errors.Join(os.Rename(m.Path, next), os.Link(previous(m), m.Path)); err != nil {
				t.Fatal(err)
			}
		}, "1.1.0"},
	} {
		for start, began := range starts {
			for _, own := range []bool{false, true} {
				cut := strings.HasPrefix(name, "a power cut")
				if cut && (own || start != "it was never started") {
					continue // the new binary's first write makes the rename durable
				}
				label := name + ", " + start
				if own {
					label += ", another Replacer"
				}
				InBubble(t, label, func(t *testing.T) {
					m := NewMachine(t)
					if own {
						m.Edit = func(c *Config) {
							c.Replacer = hiddenReplacer{&Executable{Program: c.Started.Program}, c.Started.Program}
						}
					}
					p := m.Boot()
					Stage(t, p, "1.1.0")
					if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
						t.Fatal(err)
					}
					<-p.Ended
					began(t, m)
					synctest.Wait()
					c.do(t, m)
					r := m.RunToEnd()
					if got := m.Installed(); got != c.want || cut != (r.Status == tracking.Finished) || !cut && r.Reason != "WrongDigest" {
						t.Errorf("%s lies at the path, want %s; %s %s", got, c.want, r.Status, r.FinalState)
					}
				})
			}
		}
	}
}

// A turn replaces only the binary that was running when the run began. Any other binary stays, whether or not it was
// started, and in any state of the turn. The release's own binary counts as installed.
func TestManualInstallStays(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const release, same = "1.1.0", "1.0.0"
	cases := tiertest.NewMatrix(t, "before its turn, 1.3.0, started", "granted, 1.3.0", "claimed, 1.3.0",
		"prepared, 1.3.0", "restarting, 1.3.0", "before its turn, 1.1.0", "prepared, 1.1.0, started",
		"before its turn, 1.0.0", "prepared, 1.0.0")
	for _, when := range []struct {
		name string
		is   func(tracking.Run) bool
	}{
		{"before its turn", InState("m2", tracking.Claimed)},
		{"granted", InState("m3", tracking.Granted)},
		{"claimed", InState("m3", tracking.Claimed)},
		{"prepared", InState("m3", tracking.Prepared)},
		{"restarting", InState("m3", tracking.Restarting)},
	} {
		for _, version := range []string{"1.3.0", release, same} {
			for _, started := range []bool{false, true} {
				name := when.name + ", " + version
				if started {
					name += ", started"
				}
				// Another copy of the running binary is replaced only if it was installed before the new one was
				// prepared.
				stays := version == "1.3.0" || version == same && !started && (when.name == "prepared" || when.name == "restarting")
				test := func(t *testing.T) {
					f := NewCluster(t, "m1", "m2", "m3")
					m3 := f.Machines["m3"]
					f.Once(when.is, func() {
						m3.Put(version)
						if started {
							f.At("m3").Kill(ErrKilled)
						}
					})
					f.Start("m1", StartOptions{})
					r := f.Ends()
					atLast := when.name == "restarting" && version != "1.3.0" // after the turn's last check
					// The member continues during the manual installation, and may already have prepared the new binary
					// or made its last check.
					late := !started && (when.name == "granted" || when.name == "claimed" || when.name == "prepared" && version == release)
					late = late && version != "1.3.0"
					if (atLast || late) && r.Status == tracking.Failed && m3.Installed() == version {
						return
					}
					// A change between Commit's last check and its rename cannot be detected.
					unseen := when.name == "restarting" && version == same && !started && r.Status == tracking.Finished
					if !stays || unseen {
						if r.Status != tracking.Finished || f.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" {
							t.Errorf("%s %s: %s", r.Status, r.FinalState, f.Versions())
						}
						return
					}
					// At the last moment, Commit detects the change.
					named := r.Reason == "WrongDigest" || when.name == "restarting" && r.Reason == "RestartFailed"
					if !named || r.FailedMember != "m3" || f.Versions() != "m1 1.0.0, m2 1.1.0, m3 "+version {
						t.Errorf("%s %s: %s", r.Status, r.FinalState, f.Versions())
					}
					if b, _ := os.ReadFile(filepath.Join(filepath.Dir(m3.Path), ".kvd.previous")); version != same &&
						string(b) == Script(version) {
						t.Error("it is kept as the program from before")
					}
				}
				cases.Run(name, func(t *testing.T) { synctest.Test(t, test) })
			}
		}
	}
}

// A member whose binary was replaced after its turn is not reported as running the release when the run ends.
func TestManualInstallAfterTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Once(InState("m3", tracking.Claimed), func() {
			f.Machines["m2"].Put("1.0.0")
			f.At("m2").Kill(ErrKilled)
		})
		f.Start("m1", StartOptions{})
		r := f.Ends()
		if r.Reason != "WrongDigest" || r.FailedMember != "m2" || f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.1.0" {
			t.Errorf("%s %s: %s", r.Status, r.FinalState, f.Versions())
		}
	})
}

// Installing the release manually at the last moment is not mistaken for a half-finished Commit, which would restore an
// older binary.
func TestManualReleaseAtLastMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMachine(t)
		p := m.Boot()
		Stage(t, p, "1.1.0")
		if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-p.Ended
		m.RunToEnd() // 1.0.0 is the previous binary now
		m.Edit = func(c *Config) { c.Stop = func(context.Context) error { m.Put("1.2.0"); return nil } }
		q := m.Boot()
		Stage(t, q, "1.2.0")
		if _, err := q.Start(t.Context(), StartOptions{}); err != nil {
			t.Fatal(err)
		}
		<-q.Ended
		if r := m.RunToEnd(); m.Installed() != "1.2.0" || r.Status != tracking.Finished {
			t.Errorf("%s lies at the path; %s %s", m.Installed(), r.Status, r.FinalState)
		}
	})
}

// copyHook calls a function once while a binary is being prepared.
type copyHook struct {
	capabilities.File
	act func()
}

func (m *copyHook) Copy(ctx context.Context, dst, src string) error {
	if act := m.act; act != nil {
		m.act = nil
		act()
	}
	return m.File.Copy(ctx, dst, src)
}

// A binary that is installed while the new one is being prepared is treated like one that was installed earlier.
func TestManualInstallWhilePreparing(t *testing.T) {
	for version, want := range map[string]string{"1.3.0": "1.3.0 failed WrongDigest", "1.1.0": "1.1.0 finished ", "1.0.0": "1.1.0 finished "} {
		InBubble(t, version, func(t *testing.T) {
			m := NewMachine(t)
			by := &copyHook{act: func() { m.Put(version) }}
			m.Edit = func(c *Config) { c.Capabilities = by }
			p := m.Boot()
			Stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			r, err := p.EndOfRun()
			if err != nil { // the process exits for the new binary
				<-p.Ended
				r = m.RunToEnd()
			}
			if got := fmt.Sprintf("%s %s %s", m.Installed(), r.Status, r.Reason); got != want || by.act != nil {
				t.Errorf("%s, want %s: %s", got, want, r.FinalState)
			}
		})
	}
}

// A rollback does not replace a manually installed binary either.
func TestManualInstallStaysInRollback(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for _, started := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := Upgraded(t, "m1", "m2", "m3")
			last := ""
			f.Once(func(r tracking.Run) bool {
				return r.Kind == tracking.KindRollback && len(r.Turns) > 0 && r.Turns[0].State == tracking.Claimed
			}, func() {
				// The leader goes last.
				last = f.Leader()
				f.Machines[last].Put("1.3.0")
				if started {
					f.At(last).Kill(ErrKilled)
				}
			})
			if _, err := f.At("m1").Rollback(f.Ctx, RollbackOptions{}); err != nil {
				t.Fatal(err)
			}
			r := f.Ends()
			if r.Reason != "WrongDigest" || r.FailedMember != last || f.Machines[last].Installed() != "1.3.0" {
				t.Errorf("%s %s: %s", r.Status, r.FinalState, f.Versions())
			}
		})
	}
}

// An older library version runs the checks without recording its binary in the journal. A manually installed binary
// then gets that information from the member's report.
func TestManualInstallAfterOlderLibrary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		m3 := f.Machines["m3"]
		f.Once(InState("m2", tracking.Claimed), func() {
			m3.ReplaceFile(".kvd.upgrade.json", "")
			m3.Put("1.3.0")
			f.At("m3").Kill(ErrKilled)
		})
		f.Start("m1", StartOptions{})
		if r := f.Ends(); r.Reason != "WrongDigest" || r.FailedMember != "m3" || m3.Installed() != "1.3.0" {
			t.Errorf("%s %s: %s", r.Status, r.FinalState, f.Versions())
		}
	})
}
