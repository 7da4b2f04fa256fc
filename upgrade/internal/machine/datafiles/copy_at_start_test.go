package datafiles

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// A trial copies the data once, and a partial copy does not count.
func TestPrepareCopiesOnce(t *testing.T) {
	each(t, func(t *testing.T, form string) {
		s, trial := newSite(t, form), Start{UpgradedFrom: "1"}
		s.start("2", trial)
		s.wantKept("-")
		put(t, s.Path+".copy.1"+unfinishedSuffix, "go", file)
		for _, now := range []string{"good", "broken"} {
			s.put(now)
			s.start("2", trial)
			s.wantKept(now + "; copy.1: good")
		}
	})
}

// The copy for a kept binary survives later trials, each of which makes a fresh one.
func TestCopiesAreKeptWithTheirBinaries(t *testing.T) {
	each(t, func(t *testing.T, form string) {
		s := newSite(t, form)
		s.Check = nil
		s.put("one")
		d := s.upgrade(s.start("1", Start{}), "2", "two")
		d.Confirmed()
		s.upgrade(d, "3", "three")
		d = s.start("2", Start{PutBackFrom: "3", Baked: true})
		s.wantKept("three; saved.2: two; copy.1: one")
		d = s.upgrade(d, "4", "four")
		s.wantKept("four; saved.2: two; copy.1: one; copy.2: three")
		s.wantOutcome(d, "")
		d.Confirmed()
		s.must(d.Prune([]string{"2"}))
		s.wantKept("four; saved.2: two; copy.2: three")
		put(t, s.Path+".aside.mine", "the operator's", file)
		s.must(d.Forget())
		if left, _ := os.ReadDir(s.Path + "/.."); s.kept() != "four" || form == directory && len(left) != 2 {
			t.Errorf("after the commit there are %q, and %v", s.kept(), left)
		}
	})
}

// The target of a rollback checks the data before the application opens it.
func TestRollbackChecks(t *testing.T) {
	for _, c := range []struct{ hooks, data, after, outcome string }{
		{"check", "good b", "good b; copy.2: good b", tracking.DataKept},
		{"format", "evil a", "evil a; copy.2: evil a", tracking.DataKept},
		{"", "good a", "good a; copy.2: good a", tracking.DataKept},
		{"", "evil b", "evil b; saved.1: good a; saved.2: evil b", tracking.DataUnchecked},
		{"check", "evil a", "evil a; copy.1: good a", ""},
		{"format", "good b", "good b; copy.1: good a", ""},
	} {
		s := newSite(t, database)
		if c.hooks != "check" {
			s.Check = nil
		}
		if c.hooks == "format" {
			s.Format = format
		}
		s.put("good a")
		d := s.upgrade(s.start("1", Start{}), "2", c.data)
		d.Confirmed()
		s.must(d.BeginTurn())
		d, err := s.try("1", Start{UpgradedFrom: "2", Rollback: true, Run: "back"})
		if c.outcome != "" {
			s.must(err)
			d.Confirmed()
		} else if !errors.Is(err, ErrUnreadable) {
			t.Errorf("%+v: %v", c, err)
		}
		s.wantKept(c.after)
		s.wantOutcome(d, c.outcome)
	}
}

// Two builds may have the same version.
func TestRebuiltBinary(t *testing.T) {
	s := newSite(t, file)
	s.put("good")
	s.upgrade(s.start("1", Start{}), "1", "good, more").Confirmed()
	s.start("1", Start{})
	s.wantKept("good, more; saved.1: good")
}

// Repeated upgrades and rollbacks do not accumulate copies.
func TestBackAndForth(t *testing.T) {
	s := newSite(t, file)
	s.put("good")
	d := s.start("1", Start{})
	for range 3 {
		d = s.upgrade(d, "2", "good, more")
		d.Confirmed()
		s.must(d.BeginTurn())
		d = s.start("1", Start{UpgradedFrom: "2", Rollback: true, Run: "back"})
		d.Confirmed()
		s.wantKept("good, more; copy.2: good, more")
	}
}

// A trial that library version 0.7.0 began after 0.2.0 has a second copy, which the state file names.
func TestStoredSecondCopy(t *testing.T) {
	s := newSite(t, file)
	s.put("broken")
	second := s.Path + ".saved.1.20260102T030405.000000000Z"
	put(t, second, "good", file)
	stored := `{"trial":"a","copy":"` + filepath.Base(second) + `"}`
	s.must(os.WriteFile(notePath(s.Path), []byte(stored), 0o600))

	if version, outcome := s.as("").Returned(); version != "1" || outcome != tracking.DataUnchecked {
		t.Errorf("Returned() = %q, %q, want 1, %q", version, outcome, tracking.DataUnchecked)
	}

	s.start("2", Start{UpgradedFrom: "1", Run: "a"}).Confirmed()
	s.wantKept("broken; copy.1: good")
}

// Library version 0.2.0 stored its copy next to a data path that is a symbolic link.
func TestStoredCopyBesideLink(t *testing.T) {
	s := newSite(t, file)
	link := filepath.Join(t.TempDir(), "link")
	s.must(os.Symlink(s.Path, link))
	s.put("broken")
	put(t, link+".copy.1", "good", file)

	path, found := New(Config{Path: link, Version: "2"}, "").CopyFor("1")

	if !found || get(t, path) != "good" {
		t.Errorf("CopyFor(1) = %q, %v, want the copy next to the link", path, found)
	}
}

// Without space for a copy the trial does not start, unless the operator has skipped that check.
func TestCopyFails(t *testing.T) {
	for _, optional := range []bool{false, true} {
		s := newSite(t, file)
		s.Check = nil
		s.put("good")
		trial := Start{UpgradedFrom: "1", Run: "a", Optional: optional}
		obstacle := s.Path + ".copy.1-wal/x"
		s.must(os.MkdirAll(obstacle, 0o700))
		if _, err := s.try("2", trial); errors.Is(err, ErrNoCopy) == optional {
			t.Fatalf("optional %v: %v", optional, err)
		}
		if s.must(os.RemoveAll(s.Path + ".copy.1-wal")); optional {
			s.put("broken")
			s.start("2", trial)
			s.wantKept("broken")
			s.wantOutcome(s.start("1", Start{PutBackFrom: "2"}), tracking.DataUnchecked)
		}
	}
}

// A second process changes nothing while another is on trial.
func TestDuplicateProcessChangesNothing(t *testing.T) {
	s := newSite(t, file)
	s.Check = func(string) error { t.Error("the data are open"); return nil }
	s.put("newer")
	put(t, s.Path+".copy.1", "good", file)
	s.start("1", Start{Beside: true})
	s.wantKept("newer; copy.1: good")
}
