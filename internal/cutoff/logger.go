package cutoff

import (
	"context"
	"sync/atomic"
	"time"
)

// A Warner is the logger of package restart.
type Warner interface{ Warn(msg string, args ...any) }

// A Logger has the same methods as upgrade.Logger.
type Logger interface {
	Warner
	Debug(msg string, args ...any)
	Info(msg string, args ...any)
	Error(msg string, args ...any)
}

// Log wraps a Logger so that no call blocks for more than two seconds. While an abandoned call is still blocked,
// further lines are dropped. Their number is logged before the next line.
func Log(to Logger) Logger {
	if l, ok := to.(*logger); ok {
		return l
	}
	return &logger{debug: to.Debug, info: to.Info, warn: to.Warn, fail: to.Error}
}

// Warnings wraps a Warner so that a blocked logger cannot stall its caller, as [Log] does for a Logger.
func Warnings(to Warner) Warner {
	if l, ok := to.(Logger); ok {
		return Log(l)
	}
	return &logger{warn: to.Warn}
}

type logger struct {
	debug, info, warn, fail func(string, ...any)
	blocked, dropped        atomic.Int64 // counts of abandoned calls still running, and of dropped lines
}

func (l *logger) Debug(msg string, args ...any) { l.write(l.debug, msg, args) }
func (l *logger) Info(msg string, args ...any)  { l.write(l.info, msg, args) }
func (l *logger) Warn(msg string, args ...any)  { l.write(l.warn, msg, args) }
func (l *logger) Error(msg string, args ...any) { l.write(l.fail, msg, args) }

// write logs one line through level, and abandons the call if it blocks. It drops the line if an earlier call is still
// blocked.
func (l *logger) write(level func(string, ...any), msg string, args []any) {
	if l.blocked.Load() > 0 {
		l.dropped.Add(1)
		return
	}
	returned, done := context.WithCancel(context.Background())
	err := Call(context.Background(), time.Second, func(context.Context) error {
		defer done()
		if n := l.dropped.Swap(0); n > 0 {
			l.warn("log lines were dropped while the logger was blocked", "lines", n)
		}
		level(msg, args...)
		return nil
	})
	if err != nil {
		l.blocked.Add(1)
		context.AfterFunc(returned, func() { l.blocked.Add(-1) })
	}
}
