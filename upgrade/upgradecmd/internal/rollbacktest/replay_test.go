package rollbacktest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// The applications in this file have neither checksums nor snapshots, so only the replay of the log shows lost writes.

var errConflict = errors.New("the key exists")

// withErrors returns app with a conflict for each entry that rejects selects.
func withErrors(app enginetest.App, rejects func(r *enginetest.Replica, index uint64) bool) enginetest.App {
	apply := app.Apply
	app.Apply = func(r *enginetest.Replica, index uint64) (uint64, error) {
		if rejects(r, index) {
			return 0, errConflict
		}
		return apply(r, index)
	}
	return app
}

func noConflicts(*enginetest.Replica, uint64) bool           { return false }
func oneConflict(_ *enginetest.Replica, index uint64) bool   { return index == 5 }
func manyConflicts(_ *enginetest.Replica, index uint64) bool { return index%3 == 0 }

func (s *scene) rebootAll() {
	for _, id := range s.ids {
		s.reboot(id)
	}
}

func TestReplayShowsLostWrites(t *testing.T) {
	for name, c := range map[string]struct {
		conflicts func(*enginetest.Replica, uint64) bool
		meanwhile func(*scene) // between the new entries and the rollback
	}{
		"one conflict before the upgrade": {conflicts: oneConflict},
		"conflicts all the time":          {conflicts: manyConflicts},
		"hundreds of conflicts since":     {conflicts: manyConflicts, meanwhile: func(s *scene) { s.after(5 * time.Minute) }},
		"restarts since":                  {conflicts: noConflicts, meanwhile: (*scene).rebootAll},
		"conflicts, and restarts since":   {conflicts: manyConflicts, meanwhile: (*scene).rebootAll},
		"another release since": {conflicts: manyConflicts, meanwhile: func(s *scene) {
			s.behave(flaky("1.1.0"))
			s.after(2 * time.Minute)
			s.install("1.2.0")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			k := new(newKind)
			play(t, onlyRaft, withErrors(k.app(enginetest.App{}), c.conflicts), func(s *scene) {
				s.install("1.1.0")
				k.write(s)
				if c.meanwhile != nil {
					c.meanwhile(s)
				}

				s.want(alarm, "rollback --to 1.0.0 --watch", "which other members applied", "resume", "cancel")
				s.after(time.Minute)
				if versions := strings.Join(s.versions(), " "); strings.Count(versions, "1.0.0") != 1 {
					s.t.Errorf("the members have %s, want 1.0.0 on only one", versions)
				}
			})
		})
	}
}

// No member with the newer version is left to compare the last one with.
func TestLastMemberReportsLostWrites(t *testing.T) {
	k := &newKind{snapshots: []string{"m1", "m3"}}
	play(t, onlyRaft, withErrors(k.app(enginetest.App{}), manyConflicts), func(s *scene) {
		s.install("1.1.0")
		k.write(s)

		s.want(alarm, "rollback --watch", "on m2, 1.0.0 rejected log entry")
		s.follow("rollback --to 1.1.0", "")
		s.after(time.Minute)
		s.want(0, "status --exit-code", "severity=ok")
	})
}

// A state on disk answers some replayed entries with an error, although it has lost nothing.
func TestReplayOntoAStateOnDiskCostsOneResume(t *testing.T) {
	for name, c := range map[string]struct {
		conflicts   func(*enginetest.Replica, uint64) bool
		failsReplay func(r *enginetest.Replica, index uint64) bool
		reboots     bool
	}{
		"every entry": {
			conflicts:   noConflicts,
			failsReplay: func(*enginetest.Replica, uint64) bool { return true },
		},
		"few entries, among many conflicts": {
			conflicts:   manyConflicts,
			failsReplay: func(_ *enginetest.Replica, index uint64) bool { return index%200 == 0 },
		},
		"only in the older version": {
			conflicts:   manyConflicts,
			failsReplay: func(r *enginetest.Replica, index uint64) bool { return !r.New && index%7 == 0 },
			reboots:     true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			onDisk := map[string]uint64{} // the last entry that each member has stored
			rejects := func(r *enginetest.Replica, index uint64) bool {
				replayed := index <= onDisk[r.Member]
				onDisk[r.Member] = max(onDisk[r.Member], index)
				return c.conflicts(r, index) || replayed && c.failsReplay(r, index)
			}

			play(t, onlyRaft, withErrors(new(newKind).app(enginetest.App{}), rejects), func(s *scene) {
				s.install("1.1.0")
				if c.reboots {
					s.rebootAll()
				}

				s.want(alarm, "rollback --watch", "unless a state on disk has it", "resume once")
				s.want(0, "resume")
				s.after(3 * time.Minute)
				s.wantVersions("1.0.0")
				s.want(0, "status --exit-code", "severity=ok")
			})
		})
	}
}
