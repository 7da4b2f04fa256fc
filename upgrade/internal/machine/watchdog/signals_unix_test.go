//go:build unix

package watchdog

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

func TestWhichExitsWereRequested(t *testing.T) {
	exit := func(status int) unix.WaitStatus { return unix.WaitStatus(status << 8) }
	killed, segfault := unix.WaitStatus(unix.SIGKILL), unix.WaitStatus(unix.SIGSEGV)
	for name, c := range map[string]struct {
		sig       os.Signal
		before    time.Duration
		stops     []unix.WaitStatus
		recovered []unix.WaitStatus
	}{
		"no signal": {unix.SIGCONT, 0, []unix.WaitStatus{1, 2, 15}, []unix.WaitStatus{exit(0), exit(1), killed, unknownStatus}},
		"SIGINT":    {unix.SIGINT, time.Second, []unix.WaitStatus{exit(0), exit(1), exit(2), killed, unknownStatus}, nil},
		"slow stop": {unix.SIGTERM, time.Minute, []unix.WaitStatus{exit(0), exit(1), killed},
			[]unix.WaitStatus{exit(2), segfault}},
		"survived":  {unix.SIGTERM, time.Hour, nil, []unix.WaitStatus{exit(0), exit(1), killed}},
		"late stop": {unix.SIGTERM, -time.Minute, []unix.WaitStatus{exit(2), segfault}, nil},
		"SIGHUP": {unix.SIGHUP, time.Second,
			[]unix.WaitStatus{exit(0), exit(1), unknownStatus}, []unix.WaitStatus{exit(2), killed, segfault}},
		"reload": {unix.SIGHUP, time.Minute, []unix.WaitStatus{exit(0), exit(129)},
			[]unix.WaitStatus{exit(1), unknownStatus}},
		"late reload": {unix.SIGHUP, -time.Minute, nil, []unix.WaitStatus{exit(0), exit(1)}},
	} {
		died := time.Now()
		l := signalLog{last: map[os.Signal]time.Time{c.sig: died.Add(-c.before)}}
		for want, fates := range map[bool][]unix.WaitStatus{true: c.stops, false: c.recovered} {
			for _, fate := range fates {
				if l.explains(fate, died) != want {
					t.Errorf("%s, %q: want %v", name, exitText(fate), want)
				}
			}
		}
	}
}

// Before Linux 6.15 the exit status may be unknown, and only SIGCONT tells a closed terminal from a crash in it.
func TestHangUpAtTheExit(t *testing.T) {
	for _, closed := range []bool{false, true} {
		l := signalLog{last: map[os.Signal]time.Time{}, exitHangUp: time.Now()}
		if closed {
			l.last[unix.SIGCONT] = time.Now()
		}
		if l.explains(unknownStatus, time.Now()) != closed {
			t.Errorf("want %v", closed)
		}
	}
}

func TestOnlyAnnouncedHeartbeatsAreMissed(t *testing.T) {
	server := watchParent(os.Getppid())
	if _, seen := server.debugged(); !seen {
		t.Skip("needs /proc")
	}
	for words, want := range map[string]bool{"": false, "tb": false, "h": false, "a": true, "ahtb": true, "agh": false} {
		w := watchdog{Config: Config{Bake: true, Confirm: time.Minute}, server: server}
		for _, word := range []byte(words) {
			w.handleMessage(message{Message: guard.Message(word)})
		}
		if w.overdue(time.Minute) || w.overdue(time.Second) != want {
			t.Errorf("after %q: want %v", words, want)
		}
	}
}
