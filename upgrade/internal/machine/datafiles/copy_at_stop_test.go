package datafiles

import (
	"os"
	"testing"
)

// leaving returns the Set of a process that has drained its clients.
func (s *site) leaving() *Set {
	s.put("good")
	d := s.start("1", Start{})
	d.Confirmed()
	d.Reserve()
	s.must(d.Leave())
	s.put("good to the end")
	return d
}

// The next binary uses the copy made by the old process, even if a power failure has undone its rename and revived an
// older copy.
func TestLeaveCopy(t *testing.T) {
	for _, cut := range []string{"", "name", "name, older copy", "name, after the trial"} {
		s := newSite(t, file)
		s.leaving().LeaveCopy(t.Context())
		kept := s.Path + ".copy.1"
		left, err := os.Stat(kept)
		s.must(err)
		if cut != "" {
			s.must(os.Rename(kept, kept+reservedSuffix))
		}
		start := Start{UpgradedFrom: "1"}
		switch cut {
		case "name, older copy":
			put(t, kept, "good long ago", file)
		case "name, after the trial":
			start = Start{}
		}
		s.put("broken")
		s.start("2", start)
		if now, err := os.Stat(kept); err != nil || !os.SameFile(now, left) {
			t.Errorf("cut %q: the copy is another one: %v", cut, err)
		}
		s.wantKept("broken; copy.1: good to the end")
	}
}

// If the old process leaves no copy, the next binary makes one, and no leftover is mistaken for it.
func TestLeaveNoCopy(t *testing.T) {
	for name, leave := range map[string]func(s *site, d *Set){
		"clients are let in again": func(_ *site, d *Set) { d.Release() },
		"killed":                   func(*site, *Set) {},
		"killed while it copies": func(s *site, _ *Set) {
			s.must(os.WriteFile(s.Path+".copy.1"+reservedSuffix, []byte("good n"), 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, file)
			leave(s, s.leaving())
			s.wantKept("good to the end")
			s.put("good now")
			s.start("2", Start{UpgradedFrom: "1"})
			s.wantKept("good now; copy.1: good now")
		})
	}
}
