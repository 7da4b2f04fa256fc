package datafiles

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
)

// migrated returns version 2, which has changed the format and is about to roll back to 1.
func (s *site) migrated() *Set {
	s.put("good a")
	d := s.upgrade(s.start("1", Start{}), "2", "bad b")
	d.Confirmed()
	s.must(d.BeginTurn())
	return d
}

// The operator restores the copy. If the rollback still fails, the restore is undone.
func TestRestore(t *testing.T) {
	back := Start{UpgradedFrom: "2", Rollback: true, Run: "back"}
	for name, c := range map[string]struct {
		overlaps      bool
		then          func(s *site) *Set
		want, outcome string
	}{
		"accepted": {false, func(s *site) *Set {
			d := s.start("1", back)
			d.Confirmed()
			return d
		}, "good a; aside.: bad b", tracking.DataReplaced},
		"accepted, and killed at once": {false, func(s *site) *Set {
			s.start("1", back)
			return s.start("1", Start{})
		}, "good a; aside.: bad b", tracking.DataReplaced},
		"killed before the binary is replaced": {false, func(s *site) *Set {
			return s.start("2", Start{})
		}, "bad b; copy.1: good a", tracking.DataKept},
		"rolled back": {false, func(s *site) *Set {
			s.start("1", back)
			return s.start("2", Start{PutBackFrom: "1"})
		}, "bad b; copy.1: good a", tracking.DataKept},
		"rolled back after a write": {false, func(s *site) *Set {
			s.start("1", back)
			s.put("good, more a")
			return s.start("2", Start{PutBackFrom: "1"})
		}, "bad b; aside.: good, more a; copy.1: good a", tracking.DataKept},
		"installed manually, much later": {false, func(s *site) *Set {
			s.put("good, more a")
			return s.start("2", Start{})
		}, "good, more a; aside.: bad b", ""},
		"handed over": {true, func(s *site) *Set {
			d := s.start("1", back)
			d.Confirmed()
			return d
		}, "good a; aside.: bad b", tracking.DataReplaced},
		"not handed over": {true, func(s *site) *Set {
			return s.start("2", Start{})
		}, "bad b; copy.1: good a", ""},
	} {
		t.Run(name, func(t *testing.T) {
			each(t, func(t *testing.T, form string) {
				s := newSite(t, form)
				d := s.migrated()
				put(t, s.Path+".copy.2", "bad b", form) // the copy made at shutdown
				if s.must(d.PlanRestore("2", "1")); !c.overlaps {
					s.must(d.Restore())
					s.wantKept("good a; aside.: bad b")
				}
				d = c.then(s)
				s.wantKept(c.want)
				if c.outcome != "" {
					s.wantOutcome(d, c.outcome)
				}
			})
		})
	}
}

// Format may wait for a lock of the server itself. Then it is asked again after Stop.
func TestFormatWaitsForTheServer(t *testing.T) {
	s := newSite(t, file)
	synctest.Test(t, func(t *testing.T) {
		closed := make(chan struct{})
		s.Format = func(path string) (string, error) {
			if path == s.Path {
				<-closed
			}
			return format(path)
		}
		d := s.migrated()
		if err := errors.Join(d.Readable(t.Context(), "1"), d.Readable(t.Context(), "1")); err != nil {
			t.Error(err)
		}
		close(closed)
		if d.StillReadable("1") == nil {
			t.Error("version 1 is taken to read format b")
		}
	})
}
