package upgrade

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard/putback"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/program"
)

// whileServing starts the server, calls f once that rests, and kills it.
func (m *machine) whileServing(f func(p *process)) {
	m.t.Helper()
	p := m.boot()
	synctest.Wait()
	f(p)
	synctest.Wait()
	p.kill(errKilled)
	<-p.ended
}

// beginsUpgrade leaves version at the path, not yet started.
func (m *machine) beginsUpgrade(version string, skip ...string) {
	m.t.Helper()
	m.whileServing(func(p *process) {
		stage(m.t, p, version)
		if _, err := p.Start(m.t.Context(), StartOptions{Skip: skip}); err != nil {
			m.t.Fatal(err)
		}
		<-p.ended
	})
}

func (m *machine) endsWith(version string) {
	m.t.Helper()
	if r := m.live(); r.Status != tracking.Finished || m.installed() != version {
		m.t.Fatalf("%s is installed, want %s:\n%s", m.installed(), version, m.transcript())
	}
}

// acceptedAndDead is a machine that was upgraded to 1.1.0, and on which no server runs.
func acceptedAndDead(t *testing.T) *machine {
	t.Helper()
	m := newMachine(t)
	m.beginsUpgrade("1.1.0")
	m.endsWith("1.1.0")
	return m
}

// putBackByOperator does what the command does, and returns the reason if that is refused.
func (m *machine) putBackByOperator(to string) (refused string) {
	m.t.Helper()
	plan, err := putback.Look(m.t.Context(), m.path, to, false)
	if no := (*putback.Obstacle)(nil); errors.As(err, &no) {
		return no.Reason
	}
	if err == nil {
		defer plan.Close()
		_, err = plan.Do(m.t.Context(), "jane")
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return ""
}

// isBack fails unless version starts, is told of from, keeps that, and stays.
func (m *machine) isBack(version, from string) {
	m.t.Helper()
	m.whileServing(func(p *process) {
		if s := p.started; s.PutBackFrom != from || !strings.Contains(s.PutBackWhy, "jane") || s.UpgradedFrom != "" {
			m.t.Errorf("told %q %q, on trial after %q", s.PutBackFrom, s.PutBackWhy, s.UpgradedFrom)
		}
		time.Sleep(2 * time.Hour)
		if got := p.binaries.PreviousVersion(); got == from {
			m.t.Errorf("a rollback would go to %s again", got)
		}
	})
	kept, _ := os.ReadFile(program.Program{Path: m.path}.PreviousPath())
	if m.installed() != version || string(kept) != script(from) {
		m.t.Fatalf("%s is installed, want %s; kept is\n%s\n%s", m.installed(), version, kept, m.transcript())
	}
}

// An accepted program is put back without a server, whatever has been tried since.
func TestPutBackAccepted(t *testing.T) {
	hotfixFails := func(m *machine) {
		m.beginsUpgrade("1.2.0")
		m.diesAtEachStart()
	}
	for name, c := range map[string]struct {
		since func(m *machine)
		to    string
	}{
		"right after":              {since: func(*machine) {}},
		"after a hotfix":           {since: func(m *machine) { hotfixFails(m); m.live() }},
		"never ran after a hotfix": {since: hotfixFails, to: "1.0.0"},
		"died in the next turn": {since: func(m *machine) {
			m.seen = func(r tracking.Run) {
				if turn := r.Turn("m1"); turn != nil && turn.State == tracking.Prepared {
					m.crash = int(m.ops.Load()) + 1
				}
			}
			m.beginsUpgrade("1.2.0")
			m.seen = nil
		}},
	} {
		inBubble(t, name, func(t *testing.T) {
			m := acceptedAndDead(t)
			c.since(m)
			if m.installed() != "1.1.0" {
				t.Fatalf("%s is installed", m.installed())
			}
			for range 2 { // the second time finds it done
				if no := m.putBackByOperator(c.to); no != "" {
					t.Fatal(no)
				}
			}
			m.isBack("1.0.0", "1.1.0")
			m.beginsUpgrade("1.3.0")
			m.endsWith("1.3.0")
			m.whileServing(func(p *process) {
				if _, err := p.Rollback(t.Context(), RollbackOptions{}); err != nil {
					t.Fatal(err)
				}
				<-p.ended
			})
			m.endsWith("1.0.0")
			if left := m.leftovers(); len(left) > 0 {
				t.Errorf("left beside the program: %v", left)
			}
		})
	}
}

// The program that was removed comes again only on the operator's word.
func TestForwardAfterPutBack(t *testing.T) {
	back := func(t *testing.T) *machine {
		m := acceptedAndDead(t)
		m.putBackByOperator("")
		m.isBack("1.0.0", "1.1.0")
		return m
	}
	inBubble(t, "by its archive", func(t *testing.T) {
		m := back(t)
		m.whileServing(func(p *process) {
			stage(t, p, "1.1.0")
			if _, err := p.Start(t.Context(), StartOptions{}); err == nil {
				t.Fatal("it is installed again without a word")
			}
		})
		m.beginsUpgrade("1.1.0", "failed-before")
		m.endsWith("1.1.0")
	})
	inBubble(t, "without a server", func(t *testing.T) {
		m := back(t)
		if no := m.putBackByOperator(""); no != putback.NotChosen {
			t.Fatalf("a second put-back: %q", no)
		}
		if no := m.putBackByOperator("1.1.0"); no != "" {
			t.Fatal(no)
		}
		m.isBack("1.1.0", "1.0.0")
	})
}

func TestPutBackAcceptedRefused(t *testing.T) {
	for name, c := range map[string]struct {
		since    func(m *machine)
		to, want string
	}{
		"no way back": {want: putback.NoWayBack, to: "1.0.0", since: func(m *machine) {
			m.whileServing(func(p *process) { _ = p.started.NoWayBack(m.t.Context()) })
		}},
		"committed": {want: putback.Committed, since: func(m *machine) {
			m.whileServing(func(p *process) { _ = p.Commit(m.t.Context(), CommitOptions{}); time.Sleep(time.Minute) })
		}},
		"kept file changed": {want: putback.NoPrevious, since: func(m *machine) { m.spoil(".kvd.previous", script("1.3.0")) }},
		"kept file gone":    {want: putback.NoPrevious, since: func(m *machine) { m.spoil(".kvd.previous", "") }},
		"installed by hand": {want: putback.NoPrevious, since: func(m *machine) { m.spoil("kvd", script("1.3.0")) }},
		"another version":   {want: putback.NoPrevious, to: "0.9.0", since: func(*machine) {}},
	} {
		inBubble(t, name, func(t *testing.T) {
			m := acceptedAndDead(t)
			c.since(m)
			before := m.installed()
			if no := m.putBackByOperator(c.to); no != c.want || m.installed() != before {
				t.Errorf("refused as %q, want %s; %s is installed", no, c.want, m.installed())
			}
		})
	}
}

// A member that was put back stays so while the others run the release, and a rollback takes them along.
func TestPutBackAcceptedInCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "m1", "m2", "m3")
		f.start("m1", StartOptions{})
		f.ends()
		time.Sleep(time.Minute)
		f.stayAway(time.Minute)
		f.at("m3").kill(errKilled)
		synctest.Wait()
		m := f.machines["m3"]
		if plan, err := putback.Look(t.Context(), m.path, "", false); err != nil || !plan.InCluster() {
			t.Errorf("not known to be in a cluster: %v", err)
		}
		m.putBackByOperator("")
		time.Sleep(10 * time.Minute)
		if got := f.versions(); got != "m1 1.1.0, m2 1.1.0, m3 1.0.0" {
			t.Fatal(got)
		}
		f.stayAway(time.Second)
		if _, err := f.at("m3").Rollback(t.Context(), RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		if r := f.ends(); r.Status != tracking.Finished || f.versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Errorf("%s\n%s", f.versions(), m.transcript())
		}
	})
}

// Companions go back with the program, also when the turn that named them is long closed.
func TestPutBackAcceptedCompanions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := acceptedAndDead(t)
		p, dir := program.Program{Path: m.path}, filepath.Dir(m.path)
		writeFile(t, filepath.Join(dir, "kvctl"), "new")
		writeFile(t, filepath.Join(dir, ".kvctl.previous"), "old")
		j, err := journal.Load(p)
		if err != nil {
			t.Fatal(err)
		}
		j.Guard.Companions = []string{"kvctl"}
		if err := j.Closed().Save(p); err != nil {
			t.Fatal(err)
		}
		m.putBackByOperator("")
		now, _ := os.ReadFile(filepath.Join(dir, "kvctl"))
		kept, _ := os.ReadFile(filepath.Join(dir, ".kvctl.previous"))
		if got := []string{string(now), string(kept)}; !slices.Equal(got, []string{"old", "new"}) {
			t.Errorf("in place and kept: %q", got)
		}
	})
}

// A member that is put back after its turn, while the run still works, is not upgraded again by that run.
func TestPutBackAcceptedDuringRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, "m1", "m2", "m3")
		f.start("m1", StartOptions{PauseAfter: 1})
		time.Sleep(10 * time.Minute)
		m := f.machines["m2"]
		if m.installed() != "1.1.0" {
			t.Fatal(f.versions())
		}
		f.stayAway(time.Minute)
		f.at("m2").kill(errKilled)
		synctest.Wait()
		m.putBackByOperator("")
		f.stayAway(time.Second)
		time.Sleep(10 * time.Minute)
		_ = f.at("m1").Resume(t.Context(), PauseOptions{}) // refused if the run has ended
		if r := f.ends(); r.Status != tracking.Failed || f.versions() != "m1 1.0.0, m2 1.0.0, m3 1.0.0" {
			t.Errorf("%s: %s\n%s", r.Status, f.versions(), m.transcript())
		}
	})
}
