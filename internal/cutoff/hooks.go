package cutoff

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
)

// A Use is a hook of the application, together with the occasion of the call if that changes the rules.
type Use int

const (
	Ready Use = iota
	Startable
	Busy
	Readable
	Checksum
	Committed
	Ended
	NotifyFromOutbox
	NotifyDirectly
	Drain
	ForcedDrain
	UndoDrain
	UndoForcedDrain
	Stop
	ForcedStop
	StopAfterHang
	Release
	ReleaseInRollback
	Reacquire
	FormatOfOpenData
	FormatInRollback
	ReplacerInRollback
)

// A rule says how a hook is called.
type rule struct {
	name    string        // for errors
	limit   time.Duration // the hook's context ends after this time
	overdue overdue       // what happens if the hook ignores that
	onPanic onPanic
	overlap overlap
}

// Values of rule.limit that are not durations.
const (
	unlimited  time.Duration = -1
	configured time.Duration = -2 // the caller passes it to CallWithin
)

// An overdue is a way to treat a call that outlasts its context.
type overdue int

const (
	waitForIt     overdue = iota // the caller waits, however long that takes
	abandonAtOnce                // the caller goes on as soon as the context is done
	abandonLate                  // the caller goes on Grace after the limit, but not earlier if it is cancelled
)

// An onPanic is the meaning of a hook's panic.
type onPanic int

const (
	panicPropagates onPanic = iota // it continues in the caller, unless the call was abandoned
	panicIsFatal                   // it ends the process, even if the call was abandoned
	panicIsError                   // the call returns an error
)

// An overlap says whether a call may begin while another one is running on time. None begins beside an abandoned one.
type overlap int

const (
	concurrent overlap = iota
	serial             // it waits for the other call, within its own limit
	queued             // it waits, and then has its whole limit; it is left out once the other call is overdue
)

// rule returns how the hook is called for the use u. The columns are its name, its time limit, and the treatment of an
// overdue call, of a panic and of overlapping calls. docs/reference/settings.md has the same table for applications.
//
// A panic that propagates ends the process, except in an operator's request, where net/http recovers from it.
func (u Use) rule() rule {
	return [...]rule{
		// These have a goroutine of their own, so the control loop never waits for them. A late result still counts.
		Ready:            {"Ready hook", limits.ReadyTimeout, waitForIt, panicPropagates, serial},
		Committed:        {"Committed hook", 10 * time.Second, waitForIt, panicPropagates, serial},
		Ended:            {"Ended hook", 30 * time.Second, waitForIt, panicPropagates, serial},
		NotifyFromOutbox: {"Notify hook", 30 * time.Second, waitForIt, panicPropagates, concurrent},

		// An overdue call is abandoned, because the caller may still have to request a rollback.
		NotifyDirectly: {"Notify hook", 30 * time.Second, abandonLate, panicPropagates, concurrent},

		// An overdue call is abandoned, because the caller can go on without an answer. A panic becomes an error: these
		// hooks only answer a question, so bad settings or data must not crash the server.
		Startable: {"Startable hook", 10 * time.Second, abandonLate, panicIsError, concurrent},
		Busy:      {"Busy hook", 2 * time.Second, abandonAtOnce, panicIsError, concurrent},
		Checksum:  {"Checksum hook", limits.ChecksumTimeout / 2, abandonAtOnce, panicIsError, serial},

		// An overdue call is abandoned. The caller then assumes a refusal, or keeps the last answer.
		Readable: {"Readable hook", 10 * time.Second, abandonLate, panicPropagates, concurrent},

		// An overdue call is abandoned, because it may block on the server's own lock for as long as the data are open.
		FormatOfOpenData: {"Format hook", 3 * time.Second, abandonAtOnce, panicIsFatal, queued},

		// An upgrade waits for these hooks, because it then copies the data or starts a second process on the data.
		Drain:     {"Drain hook", configured, waitForIt, panicPropagates, concurrent},
		UndoDrain: {"undo function", unlimited, waitForIt, panicPropagates, concurrent},
		Stop:      {"Stop hook", configured, waitForIt, panicPropagates, concurrent},
		Release:   {"Release hook", unlimited, waitForIt, panicPropagates, concurrent},

		// An overdue call is abandoned, because a binary that is rolled back may hang anywhere. A rolling restart also
		// uses ForcedStop.
		ForcedDrain:        {"Drain hook", configured, abandonLate, panicPropagates, concurrent},
		UndoForcedDrain:    {"undo function", 5 * time.Second, abandonLate, panicPropagates, concurrent},
		ForcedStop:         {"Stop hook", configured, abandonLate, panicPropagates, concurrent},
		StopAfterHang:      {"Stop hook", 5 * time.Second, abandonLate, panicPropagates, concurrent},
		ReleaseInRollback:  {"Release hook", time.Minute, abandonLate, panicPropagates, concurrent},
		Reacquire:          {"Reacquire hook", time.Minute, abandonLate, panicPropagates, concurrent},
		FormatInRollback:   {"Format hook", configured, abandonLate, panicPropagates, concurrent},
		ReplacerInRollback: {"Replacer", time.Minute, abandonLate, panicPropagates, concurrent},
	}[u]
}
