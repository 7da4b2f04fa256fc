package datafiles

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// linkedSite has a directory of data with a link to the file outside. Its Check reads both.
func linkedSite(t *testing.T) (s *site, outside string) {
	s, outside = newSite(t, directory), filepath.Join(t.TempDir(), "rows")
	s.put("good")
	put(t, outside, "good", file)
	s.must(os.Symlink(outside, filepath.Join(s.Path, "db")))
	s.Check = func(path string) error { return errors.Join(check(path), check(filepath.Join(path, "db"))) }
	return s, outside
}

// wantCaveat expects a result with all the parts, which does not claim that the data are as they were.
func (s *site) wantCaveat(d *Set, outcome string, parts ...string) {
	s.Helper()
	s.wantOutcome(d, outcome)
	for _, part := range parts {
		if text := d.Status(d.Version).Text; !strings.Contains(text, part) || strings.Contains(text, "as they were") {
			s.Errorf("the result is %q, want %q", text, part)
		}
	}
}

const notRestored = "not restored: the target of the link"

func TestOutwardLinks(t *testing.T) {
	s := newSite(t, directory)
	s.put("good")
	s.Skip = []string{filepath.Join(s.Path, "skipped")}
	for name, target := range map[string]string{
		"inside": "table", "wal/up": "..", "absolute": s.Path + "/wal", "around": "../kv/table", "loop": "loop",
		"missing": "nothing", "skipped": t.TempDir(),
		"a\x1b\n": t.TempDir(), "dangling": "../kv2/nothing", "wal/out": "../..", "via": "wal/up/..",
	} {
		s.must(os.Symlink(target, filepath.Join(s.Path, name)))
	}
	need := s.as("1").Needs()
	got := strings.ReplaceAll(strings.Join(need.Links, " "), s.Path, "")
	if got != "/a\x1b\n /dangling /via /wal/out" {
		t.Fatalf("links = %q", got)
	}
	if text := LinkTargets(need.Links); !strings.Contains(text, `a\x1b\n"`) || !strings.HasSuffix(text, "and 2 more") {
		t.Errorf("text = %q", text)
	}
}

func TestResultNamesTheLinkThatWasNotRestored(t *testing.T) {
	for _, c := range []struct {
		check                         bool
		inside, behind, outcome, text string
	}{
		{true, "good", "good, more", tracking.DataKept, "found the data readable"},
		{true, "good", "bad", tracking.DataUnchecked, "restore a backup"},
		{true, "bad", "good, more", tracking.DataReplaced, "restored from the copy"},
		{false, "good", "bad", tracking.DataUnchecked, "not checked"},
		{false, "bad", "bad", tracking.DataReplaced, "the copy from"},
	} {
		s, outside := linkedSite(t)
		if !c.check {
			s.Check = nil
		}
		s.start("2", Start{UpgradedFrom: "1"})
		put(t, filepath.Join(s.Path, "table"), c.inside, file)
		put(t, outside, c.behind, file)
		for range 2 {
			s.wantCaveat(s.start("1", Start{PutBackFrom: "2"}), c.outcome, notRestored, `kv/db"`, c.text)
		}
	}
}

func TestRollbackChecksBehindLinks(t *testing.T) {
	s, outside := linkedSite(t)
	s.start("2", Start{UpgradedFrom: "1"}).Confirmed()
	put(t, outside, "bad", file)
	rollback := Start{UpgradedFrom: "2", Rollback: true, Run: "back"}
	for _, start := range []Start{rollback, {PutBackFrom: "2", Baked: true}} {
		if _, err := s.try("1", start); !errors.Is(err, ErrUnreadable) {
			t.Errorf("%+v: %v", start, err)
		}
	}
	// Format reads the same file through the data and through their copy.
	s.Check, s.Format = nil, func(path string) (string, error) { return format(filepath.Join(path, "db")) }
	put(t, filepath.Join(s.Path, "table"), "good, more", file)
	s.wantCaveat(s.start("1", rollback), tracking.DataUnchecked, notRestored)
}

func TestUndoneRestoreNamesTheLink(t *testing.T) {
	for _, written := range []bool{false, true} {
		s, _ := linkedSite(t)
		d := s.start("2", Start{UpgradedFrom: "1"})
		d.Confirmed()
		s.must(errors.Join(d.PlanRestore("2", "1"), d.Restore()))
		if written {
			put(t, filepath.Join(s.Path, "table"), "good, more", file)
		}
		s.wantCaveat(s.start("2", Start{PutBackFrom: "1"}), tracking.DataUnchecked, notRestored)
	}
}

func TestResultMentionsSkip(t *testing.T) {
	s := newSite(t, directory)
	s.put("good")
	s.Skip = []string{filepath.Join(s.Path, "logs")}
	s.start("2", Start{UpgradedFrom: "1"})
	s.wantCaveat(s.start("1", Start{PutBackFrom: "2"}), tracking.DataKept, "not restored: the skipped paths")
}

func TestResultWithoutACopy(t *testing.T) {
	for name, trial := range map[string]func(*site){
		"the release has no Data": func(s *site) { s.put("changed") },
		"the release creates the data and restarts": func(s *site) {
			for range 2 {
				s.start("2", Start{UpgradedFrom: "1", Run: "a"})
				s.put("created")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, file)
			s.Check = nil
			trial(s)
			s.wantCaveat(s.start("1", Start{PutBackFrom: "2"}), tracking.DataUnchecked, "there is no copy")
		})
	}
	s := newSite(t, file)
	s.wantCaveat(s.start("1", Start{PutBackFrom: "2"}), tracking.DataKept, "there are no data")
}
