package rollbacktest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A writeFilter selects the writes to the record that fail.
type writeFilter func(key, value string) bool

func allWrites(_, _ string) bool     { return true }
func writesOfRun(key, _ string) bool { return key == runstate.KeyRun }

// filteredStore is a record that stays readable while some writes fail.
type filteredStore struct {
	tracking.Store
	failing *atomic.Pointer[writeFilter]
}

func (s filteredStore) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if fails := s.failing.Load(); fails != nil && (*fails)(key, string(value)) {
		return "", errors.New("the record is read-only")
	}
	return s.Store.Swap(ctx, key, old, value)
}

// playWithFilter is like play, outside fleets. The story begins on 1.1.0, and can make writes to the record fail.
func playWithFilter(t *testing.T, layouts []layout, story func(s *scene, failing *atomic.Pointer[writeFilter])) {
	var failing atomic.Pointer[writeFilter]
	app := enginetest.App{Edit: func(c *upgrade.Config) { c.Tracking = filteredStore{c.Tracking, &failing} }}
	play(t, layouts, app, func(s *scene) {
		defer failing.Store(nil)
		s.install("1.1.0")
		story(s, &failing)
	})
}

func (s *scene) crashTwice(id string) {
	s.crash(id)
	s.crash(id)
}

// A server that keeps crashing may never live long enough to store its alarm.
func TestStatusShowsAnAlarmBeforeItIsStored(t *testing.T) {
	crashes := func(s *scene) { s.crashTwice("m1") }
	for name, c := range map[string]struct {
		layout  layout
		before  func(*scene)
		failing writeFilter
		trouble func(*scene)
		want    string
	}{
		"crashes after a rollback": {
			layout:  standalone,
			before:  func(s *scene) { s.want(0, "rollback --watch") },
			failing: writesOfRun,
			trouble: crashes,
			want:    "1.0.0 has crashed 2 times",
		},
		"crashes that only the journal has": {
			layout:  standalone,
			failing: allWrites,
			trouble: crashes,
			want:    "1.1.0 has crashed 2 times",
		},
		"crashes of a follower": {
			layout:  raft,
			failing: writesOfRun,
			trouble: func(s *scene) { s.crashTwice("m3") },
			want:    "on m3, 1.1.0 has crashed 2 times",
		},
		"crashes while another release is staged": {
			layout:  standalone,
			before:  func(s *scene) { s.want(0, "stage "+s.release("1.2.0")) },
			failing: writesOfRun,
			trouble: crashes,
			want:    "1.1.0 has crashed 2 times",
		},
		"an outage after accepted crashes": {
			layout: standalone,
			before: func(s *scene) {
				s.crashTwice("m1")
				s.want(0, "resume")
			},
			failing: writesOfRun,
			trouble: func(s *scene) {
				s.behave(breaks("/items"))
				s.after(time.Minute)
			},
			want: "GET /items",
		},
	} {
		t.Run(name, func(t *testing.T) {
			playWithFilter(t, []layout{c.layout}, func(s *scene, failing *atomic.Pointer[writeFilter]) {
				if c.before != nil {
					c.before(s)
				}
				s.after(time.Minute)

				failing.Store(&c.failing)
				c.trouble(s)
				s.want(alarm, "status --exit-code", "Canary analysis raised an alarm", c.want)

				failing.Store(nil)
				s.after(10 * time.Second)
				s.want(alarm, "status --exit-code", c.want)
			})
		})
	}
}

func TestResumeAcceptsAnAlarmBeforeItIsStored(t *testing.T) {
	exceptResume := writeFilter(func(key, value string) bool {
		return key == runstate.KeyRun && !strings.Contains(value, "run.resumed")
	})
	for name, storedCrashes := range map[string]int{"no alarm is stored": 0, "an older alarm is stored": 2} {
		t.Run(name, func(t *testing.T) {
			playWithFilter(t, []layout{standalone, raft}, func(s *scene, failing *atomic.Pointer[writeFilter]) {
				for range storedCrashes {
					s.crash("m1")
				}
				failing.Store(&exceptResume)
				s.crashTwice("m1")

				s.want(0, "resume", fmt.Sprintf("Accepted: 1.1.0 has crashed %d times", storedCrashes+2))
				s.after(time.Minute)
				s.want(0, "status --exit-code")
			})
		})
	}
}

func TestOneKillIsNoAlarmWhileTheRecordIsReadOnly(t *testing.T) {
	readOnly := writeFilter(allWrites)
	playWithFilter(t, []layout{standalone}, func(s *scene, failing *atomic.Pointer[writeFilter]) {
		failing.Store(&readOnly)
		s.crash("m1")
		s.want(0, "status --exit-code")
	})
}
