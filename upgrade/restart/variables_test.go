//go:build unix

package restart

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// warnings is a Logger.
type warnings []string

func (w *warnings) Warn(msg string, args ...any) { *w = append(*w, fmt.Sprint(msg, args)) }

// An invalid service manager variable is logged and then ignored.
func TestWrongVariables(t *testing.T) {
	for fd := firstFD; isInheritedFD(fd); fd++ {
		syscall.CloseOnExec(fd) // left open by the parent of the tests, such as make -j
	}
	self, other := strconv.Itoa(os.Getpid()), strconv.Itoa(os.Getpid()+1)
	for _, tt := range []struct {
		name string
		env  map[string]string
		want string // a part of the single log line; "" for no line
	}{
		{"none", nil, ""},
		{"nobody listens", map[string]string{"NOTIFY_SOCKET": filepath.Join(t.TempDir(), "notify")}, "cannot notify"},
		{"somebody else's watchdog", map[string]string{watchdogUsec: "1000000", watchdogPID: other}, "watchdog"},
		{"its own watchdog", map[string]string{watchdogUsec: "1000000", watchdogPID: self}, ""},
		{"sockets that are not there", map[string]string{listenPID: self, listenFDs: "60"}, "has not passed"},
		{"no number of sockets", map[string]string{listenPID: self, listenFDs: "many"}, "has not passed"},
		{"somebody else's sockets", map[string]string{listenPID: other, listenFDs: "1"}, "another process"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for k, v := range tt.env {
				t.Setenv(k, v)
			}
			var logged warnings
			s, err := New(Config{Logger: &logged})
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Ready(); err != nil {
				t.Error(err)
			}
			if tt.want == "" && len(logged) > 0 || tt.want != "" && (len(logged) != 1 || !strings.Contains(logged[0], tt.want)) {
				t.Errorf("said %q, want %q", logged, tt.want)
			}
			if len(s.activated) > 0 {
				t.Errorf("took over what this program has opened itself: %+v", s.Activated())
			}
		})
	}
}
