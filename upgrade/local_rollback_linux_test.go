package upgrade_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
)

// whileServing starts the server, calls f once it is idle, and kills it.
func whileServing(m *Machine, f func(p *Proc)) {
	m.T.Helper()
	p := m.Boot()
	synctest.Wait()
	f(p)
	synctest.Wait()
	p.Kill(ErrKilled)
	<-p.Ended
}

// beginsUpgrade leaves version at the path, not yet started.
func beginsUpgrade(m *Machine, version string, skip ...string) {
	m.T.Helper()
	whileServing(m, func(p *Proc) {
		Stage(m.T, p, version)
		if _, err := p.Start(m.T.Context(), StartOptions{Skip: skip}); err != nil {
			m.T.Fatal(err)
		}
		<-p.Ended
	})
}

func endsWith(m *Machine, version string) {
	m.T.Helper()
	if r := m.RunToEnd(); r.Status != tracking.Finished || m.Installed() != version {
		m.T.Fatalf("%s is installed, want %s:\n%s", m.Installed(), version, m.Transcript())
	}
}

// acceptedAndDead returns a machine that was upgraded to 1.1.0, and on which no server runs.
func acceptedAndDead(t *testing.T) *Machine {
	t.Helper()
	m := NewMachine(t)
	beginsUpgrade(m, "1.1.0")
	endsWith(m, "1.1.0")
	return m
}

// putBackByOperator does the work of the put-back command, and returns the reason if it is refused.
func putBackByOperator(m *Machine, to string) (refused string) {
	m.T.Helper()
	plan, err := putback.Look(m.T.Context(), m.Path, to, false)
	if no := (*putback.Obstacle)(nil); errors.As(err, &no) {
		return no.Reason
	}
	if err == nil {
		defer plan.Close()
		_, err = plan.Do(m.T.Context(), "jane")
	}
	if err != nil {
		m.T.Fatal(err)
	}
	return ""
}

// wantRolledBack fails unless version starts, reports a rollback from the version from, keeps that binary, and stays
// installed.
func wantRolledBack(m *Machine, version, from string) {
	m.T.Helper()
	whileServing(m, func(p *Proc) {
		if s := p.Guard; s.PutBackFrom != from || !strings.Contains(s.PutBackWhy, "jane") || s.UpgradedFrom != "" {
			m.T.Errorf("told %q %q, on trial after %q", s.PutBackFrom, s.PutBackWhy, s.UpgradedFrom)
		}
		time.Sleep(35 * time.Minute) // longer than a trial may take
		if got := p.Binaries.PreviousVersion(); got == from {
			m.T.Errorf("a rollback would go to %s again", got)
		}
	})
	kept, _ := os.ReadFile(binfile.Program{Path: m.Path}.PreviousPath())
	if m.Installed() != version || string(kept) != Script(from) {
		m.T.Fatalf("%s is installed, want %s; kept is\n%s\n%s", m.Installed(), version, kept, m.Transcript())
	}
}

// An accepted binary can be rolled back locally without a server, whatever has been tried since.
func TestLocalRollbackOfAccepted(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	hotfixFails := func(m *Machine) {
		beginsUpgrade(m, "1.2.0")
		m.DiesAtEachStart()
	}
	for name, c := range map[string]struct {
		since func(m *Machine)
		to    string
	}{
		"right after":              {since: func(*Machine) {}},
		"after a hotfix":           {since: func(m *Machine) { hotfixFails(m); m.RunToEnd() }},
		"never ran after a hotfix": {since: hotfixFails, to: "1.0.0"},
		"died in the next turn": {since: func(m *Machine) {
			m.Seen = func(r runstate.Run) {
				if turn := r.Turn("m1"); turn != nil && turn.State == tracking.Prepared {
					m.Crash = int(m.Ops.Load()) + 1
				}
			}
			beginsUpgrade(m, "1.2.0")
			m.Seen = nil
		}},
	} {
		InBubble(t, name, func(t *testing.T) {
			m := acceptedAndDead(t)
			c.since(m)
			if m.Installed() != "1.1.0" {
				t.Fatalf("%s is installed", m.Installed())
			}
			for range 2 { // the second time finds it done
				if no := putBackByOperator(m, c.to); no != "" {
					t.Fatal(no)
				}
			}
			wantRolledBack(m, "1.0.0", "1.1.0")
			beginsUpgrade(m, "1.3.0")
			endsWith(m, "1.3.0")
			whileServing(m, func(p *Proc) {
				if _, err := p.Rollback(t.Context(), api.RollbackOptions{}); err != nil {
					t.Fatal(err)
				}
				<-p.Ended
			})
			endsWith(m, "1.0.0")
			if left := m.Leftovers(); len(left) > 0 {
				t.Errorf("left beside the program: %v", left)
			}
		})
	}
}

// After a local rollback, the newer binary returns only at the operator's explicit request.
func TestReinstallAfterLocalRollback(t *testing.T) {
	back := func(t *testing.T) *Machine {
		m := acceptedAndDead(t)
		putBackByOperator(m, "")
		wantRolledBack(m, "1.0.0", "1.1.0")
		return m
	}
	InBubble(t, "by its archive", func(t *testing.T) {
		m := back(t)
		whileServing(m, func(p *Proc) {
			Stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{}); err == nil {
				t.Fatal("it is installed again without a word")
			}
		})
		beginsUpgrade(m, "1.1.0", "failed-before")
		endsWith(m, "1.1.0")
	})
	InBubble(t, "without a server", func(t *testing.T) {
		m := back(t)
		if no := putBackByOperator(m, ""); no != putback.NotChosen {
			t.Fatalf("a second put-back: %q", no)
		}
		if no := putBackByOperator(m, "1.1.0"); no != "" {
			t.Fatal(no)
		}
		wantRolledBack(m, "1.1.0", "1.0.0")
	})
}

func TestLocalRollbackRefused(t *testing.T) {
	for name, c := range map[string]struct {
		since    func(m *Machine)
		to, want string
	}{
		"irreversible": {want: putback.NoWayBack, to: "1.0.0", since: func(m *Machine) {
			whileServing(m, func(p *Proc) { _ = p.Guard.NoWayBack(m.T.Context()) })
		}},
		"committed": {want: putback.Committed, since: func(m *Machine) {
			whileServing(m, func(p *Proc) { _ = p.Commit(m.T.Context(), api.CommitOptions{}); time.Sleep(time.Minute) })
		}},
		"kept file changed":  {want: putback.NoPrevious, since: func(m *Machine) { m.ReplaceFile(".kvd.previous", Script("1.3.0")) }},
		"kept file gone":     {want: putback.NoPrevious, since: func(m *Machine) { m.ReplaceFile(".kvd.previous", "") }},
		"installed manually": {want: putback.NoPrevious, since: func(m *Machine) { m.ReplaceFile("kvd", Script("1.3.0")) }},
		"another version":    {want: putback.NoPrevious, to: "0.9.0", since: func(*Machine) {}},
	} {
		InBubble(t, name, func(t *testing.T) {
			m := acceptedAndDead(t)
			c.since(m)
			before := m.Installed()
			if no := putBackByOperator(m, c.to); no != c.want || m.Installed() != before {
				t.Errorf("refused as %q, want %s; %s is installed", no, c.want, m.Installed())
			}
		})
	}
}

// A locally rolled back member keeps its version while the others run the release, until a rollback moves them too.
func TestLocalRollbackInCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Start("m1", StartOptions{})
		f.Ends()
		time.Sleep(time.Minute)
		f.SetDowntime(time.Minute)
		f.At("m3").Kill(ErrKilled)
		synctest.Wait()
		m := f.Machines["m3"]
		if plan, err := putback.Look(t.Context(), m.Path, "", false); err != nil || !plan.InCluster() {
			t.Errorf("not known to be in a cluster: %v", err)
		}
		putBackByOperator(m, "")
		time.Sleep(10 * time.Minute)
		if got := f.Versions(); got != "m1 1.1.0, m2 1.1.0, m3 1.0.0" {
			t.Fatal(got)
		}
		f.SetDowntime(time.Second)
		if _, err := f.At("m3").Rollback(t.Context(), api.RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.Ends(); r.Status != tracking.Finished || f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Errorf("%s\n%s", f.Versions(), m.Transcript())
		}
	})
}

// Companions roll back with the binary, even long after the turn that installed them.
func TestLocalRollbackOfCompanions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := acceptedAndDead(t)
		p, dir := binfile.Program{Path: m.Path}, filepath.Dir(m.Path)
		hosttest.WriteFile(t, dir, "kvctl", "new")
		hosttest.WriteFile(t, dir, ".kvctl.previous", "old")
		j, err := journal.Load(p)
		if err != nil {
			t.Fatal(err)
		}
		j.Guard.Companions = []string{"kvctl"}
		if err := j.Closed().Save(p); err != nil {
			t.Fatal(err)
		}
		putBackByOperator(m, "")
		now, _ := os.ReadFile(filepath.Join(dir, "kvctl"))
		kept, _ := os.ReadFile(filepath.Join(dir, ".kvctl.previous"))
		if got := []string{string(now), string(kept)}; !slices.Equal(got, []string{"old", "new"}) {
			t.Errorf("in place and kept: %q", got)
		}
	})
}

// A run does not upgrade a member again that was rolled back locally after its turn.
func TestLocalRollbackDuringRun(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		f.Start("m1", StartOptions{PauseAfter: 1})
		time.Sleep(10 * time.Minute)
		m := f.Machines["m2"]
		if m.Installed() != "1.1.0" {
			t.Fatal(f.Versions())
		}
		f.SetDowntime(time.Minute)
		f.At("m2").Kill(ErrKilled)
		synctest.Wait()
		putBackByOperator(m, "")
		f.SetDowntime(time.Second)
		time.Sleep(10 * time.Minute)
		_ = f.At("m1").Resume(t.Context(), api.PauseOptions{}) // refused if the run has ended
		if r := f.Ends(); r.Status != tracking.Failed || f.Versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Errorf("%s: %s\n%s", r.Status, f.Versions(), m.Transcript())
		}
	})
}
