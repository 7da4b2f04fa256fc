package deferred

import (
	"math"
	"runtime"
	"strings"
	"time"
)

// forever is a time limit that does not expire.
const forever = time.Duration(math.MaxInt64)

// onMainGoroutine reports whether the caller runs on the goroutine whose return ends the process.
func onMainGoroutine() bool {
	callers := make([]uintptr, 1024)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for {
		frame, more := frames.Next()
		if frame.Function == "runtime.main" {
			return true
		}
		if !more {
			return false
		}
	}
}

// A goroutine is identified by the beginning of its stack trace, such as "goroutine 1 ". Go has no other way to learn
// that a goroutine has ended, since no call can be deferred beneath those that it already has.
type goroutine string

func currentGoroutine() goroutine {
	trace := make([]byte, 64)
	trace = trace[:runtime.Stack(trace, false)]
	id := strings.Fields(string(trace))[1]
	return goroutine("goroutine " + id + " ")
}

// stack returns the stack trace of g, or "" if g has ended.
func (g goroutine) stack() string {
	for trace := range strings.SplitSeq(allStacks(), "\n\n") {
		if strings.HasPrefix(trace, string(g)) {
			return trace
		}
	}
	return ""
}

func allStacks() string {
	const typicalTrace = 2 << 10
	for size := typicalTrace * runtime.NumGoroutine(); ; size *= 2 {
		traces := make([]byte, size)
		if n := runtime.Stack(traces, true); n < size {
			return string(traces[:n])
		}
	}
}

// endsWithin waits until g has ended, and reports whether that happened within limit.
func (g goroutine) endsWithin(limit time.Duration) bool {
	const firstPause, longestPause = 100 * time.Microsecond, 20 * time.Millisecond

	began := time.Now()
	pause := firstPause
	for time.Since(began) < limit {
		time.Sleep(pause)

		looked := time.Now()
		if g.stack() == "" {
			return true
		}

		// Each look stops all goroutines, so leave them most of the time.
		pause = max(min(2*pause, longestPause), 4*time.Since(looked))
	}
	return false
}
