package turn_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A sharedLog collects the warnings that all members log.
type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// interruptions returns the log lines about a shutdown during a turn.
func (l *sharedLog) interruptions() (lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.text.String()) {
		if strings.Contains(line, "asked to stop during its turn") {
			lines = append(lines, line)
		}
	}
	return lines
}

func (l *sharedLog) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// A member that is stopped during its turn logs that, since the operator is referred to its log. The turn's own restart
// is not logged that way.
func TestShutdownInTurnIsLogged(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	m2Soaks := func(run runstate.Run) bool {
		return run.Waiting != nil && run.Waiting.Reason == "Soaking" && run.Waiting.Member == "m2"
	}
	tests := []struct {
		name      string
		stopAt    func(runstate.Run) bool // when m2 is stopped; nil for never
		wantLines int
	}{
		{name: "only restarts", stopAt: nil, wantLines: 0},
		{name: "claimed", stopAt: InState("m2", tracking.Claimed), wantLines: 1},
		{name: "prepared", stopAt: InState("m2", tracking.Prepared), wantLines: 1},
		{name: "on trial", stopAt: m2Soaks, wantLines: 1},
	}
	for _, tt := range tests {
		InBubble(t, tt.name, func(t *testing.T) {
			log := &sharedLog{}
			cluster := NewClusterWith(t, func(c *Config) { c.Logger = log.logger() }, "m1", "m2", "m3")
			if tt.stopAt != nil {
				cluster.Once(tt.stopAt, func() { cluster.At("m2").Kill(ErrKilled) })
			}

			cluster.Start("m1", StartOptions{})
			run := cluster.Ends()

			wantFinished(t, run)
			lines := log.interruptions()
			if len(lines) != tt.wantLines {
				t.Fatalf("got %d log lines, want %d: %q", len(lines), tt.wantLines, lines)
			}
			for _, line := range lines {
				wantContains(t, "log line", line, "run="+run.ID)
				wantContains(t, "log line", line, `goes_on="once this server is started again, until `)
			}
		})
	}
}

// A server that is asked to stop while it restarts into the new binary exits and logs that. This is no failure, and the
// next start continues.
func TestAskedToStopDuringRestart(t *testing.T) {
	// Each function is called in the Stop hook, and arranges for the shutdown. Commit copies the capabilities again.
	for name, inStop := range map[string]func(hook *copyHook, shutDown func()){
		"stop":   func(_ *copyHook, shutDown func()) { shutDown() },
		"commit": func(hook *copyHook, shutDown func()) { hook.act = shutDown },
	} {
		InBubble(t, name, func(t *testing.T) {
			var proc *Proc
			shutDown := sync.OnceFunc(func() { proc.Kill(ErrKilled) })
			log := &sharedLog{}
			machine := NewMachine(t)
			machine.Edit = func(c *Config) {
				hook := &copyHook{}
				c.Capabilities = hook
				c.Logger = log.logger()
				c.Stop = func(context.Context) error {
					inStop(hook, shutDown)
					return nil
				}
			}
			proc = machine.Boot()

			startUpgrade(t, proc, "1.1.0")
			<-proc.Ended

			wantEqual(t, "error of Run", proc.Err, nil)
			wantEqual(t, "restarts", machine.Execs, 0)
			if lines := log.interruptions(); len(lines) != 1 {
				t.Errorf("got %d log lines, want 1: %q", len(lines), lines)
			}

			wantFinished(t, machine.RunToEnd())
			wantInstalled(t, machine, "1.1.0")
		})
	}
}
