package datafiles

import (
	"cmp"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// The state of the data after a local rollback, for each kind of change.
func TestTakeBack(t *testing.T) {
	const kept, unchecked, replaced = tracking.DataKept, tracking.DataUnchecked, tracking.DataReplaced
	for _, c := range []struct {
		name, hooks, copy, data string
		from                    string // the version that was rolled back, if not 2
		want, outcome           string
		wantErr                 string // part of the expected error
	}{
		{name: "never opened", hooks: "check", copy: "-", data: "good", want: "good", outcome: kept},
		{name: "not changed", copy: "good", data: "good", want: "good", outcome: kept},
		{name: "written to", hooks: "check", copy: "good", data: "good, more", want: "good, more", outcome: kept},
		{name: "nobody vouches", copy: "good", data: "evil", want: "good; aside.: evil", outcome: replaced},
		{name: "Readable vouches", hooks: "readable", copy: "good", data: "evil", want: "evil", outcome: kept},
		{name: "Check overrules Readable", hooks: "readable check", copy: "good", data: "bad", want: "good; aside.: bad",
			outcome: replaced},
		{name: "written by an older version", from: "0", copy: "good", data: "evil", want: "evil; saved.1: good",
			outcome: unchecked},
		{name: "same format", hooks: "format", copy: "good a", data: "evil a", want: "evil a", outcome: kept},
		{name: "other format", hooks: "format", copy: "good a", data: "good b", want: "good a; aside.: good b", outcome: replaced},
		{name: "other format, readable", hooks: "check format", copy: "good a", data: "good b",
			want: "good b; saved.1: good a", outcome: kept},
		{name: "broken", hooks: "check", copy: "good", data: "bad", want: "good; aside.: bad", outcome: replaced},
		{name: "gone", copy: "good", data: "-", want: "good", outcome: replaced},
		{name: "emptied", copy: "good", data: "", want: "good; aside.: ", outcome: replaced},
		{name: "both empty", copy: "", data: "", want: "", outcome: kept},
		{name: "both broken", hooks: "check", copy: "bad", data: "worse", want: "worse; copy.1: bad", wantErr: "restore a backup to "},
	} {
		t.Run(c.name, func(t *testing.T) {
			each(t, func(t *testing.T, form string) {
				s := newSite(t, form)
				if !strings.Contains(c.hooks, "check") {
					s.Check = nil
				}
				if strings.Contains(c.hooks, "format") {
					s.Format = format
				}
				s.put(c.data)
				put(t, s.Path+".copy.1", c.copy, form)
				put(t, s.Path+".copy.1"+unfinishedSuffix, "goo", file)
				for range 2 { // every start sees the rollback, until one reaches Run
					start := Start{PutBackFrom: cmp.Or(c.from, "2"), Vouched: strings.Contains(c.hooks, "readable")}
					d, err := s.try("1", start)
					if (err != nil) != (c.wantErr != "") || err != nil && !strings.Contains(err.Error(), c.wantErr+s.Path) {
						t.Fatalf("put back: %v, want %q", err, c.wantErr)
					}
					s.wantKept(c.want)
					s.wantOutcome(d, c.outcome)
				}
				if form == database && c.want != "" && !hasLogs(s.Path) {
					t.Error("the data have lost their log")
				}
				if exists(s.Path + ".copy.1" + unfinishedSuffix) {
					t.Error("half a copy is left")
				}
			})
		})
	}
}

// After its successor was accepted, a version refuses a changed database until the operator removes the copy.
func TestUnvouchedDatabaseAfterAcceptance(t *testing.T) {
	s := newSite(t, file)
	s.Check = nil
	s.put("evil")
	put(t, s.Path+".copy.1", "good", file)

	if _, err := s.try("1", Start{Strict: true}); !errors.Is(err, errUnvouched) {
		t.Fatalf("the start has returned %v", err)
	}
	s.wantKept("evil; copy.1: good")

	s.must(os.Remove(s.Path + ".copy.1"))
	s.start("1", Start{Strict: true})
	s.wantKept("evil")
}

// An I/O error is no evidence about the data, which stays in place.
func TestTakeBackKeepsDataAfterIOError(t *testing.T) {
	s, broken := newSite(t, file), errors.New("input/output error")
	s.Check = func(string) error { return broken }
	s.put("bad")
	put(t, s.Path+".copy.1", "good", file)
	if err := s.as("1").TakeBack(); !errors.Is(err, broken) {
		t.Error(err)
	}
	s.wantKept("bad; copy.1: good")
}

// Long after a trial, a copy is restored only on request. That applies after put-back of an accepted binary, and after
// a manual downgrade.
func TestOldCopyIsNotRestoredUnasked(t *testing.T) {
	for _, start := range []Start{{PutBackFrom: "2"}, {}} {
		s := newSite(t, database)
		s.put("good")
		s.upgrade(s.start("1", Start{}), "2", "bad").Confirmed()
		if start.PutBackFrom != "" {
			s.must(s.as("").Withhold("2", "1"))
			if exists(s.Path + ".copy.1") {
				t.Error("the copy has no dated name")
			}
		}
		for range 2 {
			if _, err := s.try("1", start); !errors.Is(err, ErrUnreadable) || !strings.Contains(err.Error(), "put-back --restore-data") {
				t.Fatalf("%+v: %v", start, err)
			}
		}
		s.must(errors.Join(s.as("").PlanRestore("1", "1"), s.as("").Restore()))
		s.wantOutcome(s.start("1", start), tracking.DataReplaced)
		s.wantKept("good; aside.: bad")
	}
}

// Raft data is never restored. A member's other data is restored after a trial.
func TestReplicated(t *testing.T) {
	const kept = "bad; copy.1: good"
	for name, want := range map[string]string{
		"raft.db": kept, "0000000000000000-00000000000003e8.wal": kept,
		"drafts.db": "good; aside.: bad", "notes.db.wal": "good; aside.: bad",
	} {
		s := newSite(t, file)
		s.binary = s.Path + "d"
		s.Path = strings.TrimSuffix(s.Path, "kv") + name
		s.put("good")
		old := s.start("1", Start{})
		s.must(old.Announce(true))
		s.upgrade(old, "2", "bad")
		outside, err := Of(s.binary)
		s.must(err)
		if err := outside.PlanRestore("2", "1"); !errors.Is(err, ErrReplicated) {
			t.Errorf("%s: the operator's restore: %v", name, err)
		}
		if _, err := s.try("1", Start{PutBackFrom: "2"}); (err != nil) != (want == kept) {
			t.Errorf("%s: %v", name, err)
		}
		s.wantKept(want)
	}
}

// An unreadable note is an error, since it may have recorded an unfinished move.
func TestDamagedNote(t *testing.T) {
	s := newSite(t, file)
	s.must(os.WriteFile(notePath(s.Path), []byte(`{"move`), 0o600))
	if _, err := s.try("1", Start{}); err == nil || !strings.Contains(err.Error(), notePath(s.Path)) {
		t.Error(err)
	}
}

// Check is called even without a note, and on a restored copy. The error suggests a next step.
func TestLocalRollbackAlwaysChecks(t *testing.T) {
	s := newSite(t, database)
	outside, back := s.as(""), Start{PutBackFrom: "2"}
	refuses := func(remedy string) {
		t.Helper()
		_, err := s.try("1", back)
		if _, noted := outside.Judged("1"); err == nil || !strings.HasSuffix(err.Error(), remedy) || noted != err.Error() {
			t.Fatalf("%v; noted: %q", err, noted)
		}
	}
	s.migrated()
	s.must(errors.Join(outside.Withhold("2", "1"), os.Remove(notePath(s.Path))))
	refuses("upgrade put-back --restore-data")

	put(t, outside.Source("1").Path, "damaged", database)
	s.must(errors.Join(outside.PlanRestore("2", "1"), outside.Restore()))
	refuses("upgrade put-back --restore-data --to 2")
	s.must(errors.Join(outside.PlanRestore("1", "2"), outside.Restore()))
	s.wantKept("bad b; aside.: damaged")
}
