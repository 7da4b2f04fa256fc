// Package reversal decides whether a binary may be rolled back. It is pure, and needs no record: each caller passes the
// facts that it can know. Whether a rollback is due, and which version it restores, are other questions.
//
// docs/reference/rollbacks.md shows the rules as a table.
package reversal

import "slices"

// An Occasion is the moment at which a rollback is considered.
type Occasion int

const (
	AtStart          Occasion = iota // a starting process or the watchdog finds a failed trial
	InTrial                          // the binary fails its trial while it runs
	AfterAcceptance                  // the binary fails in its observation
	AfterRollback                    // a rollback run's binary keeps crashing, and would return to the newer one
	AfterFailedStart                 // a local rollback's binary cannot start, and would return to the accepted one
	OnRequest                        // a rollback run is requested or planned
	OnPutBack                        // an operator runs put-back
	AsAdvice                         // the status considers suggesting a rollback
)

// An Obstacle is a fact that may speak against a rollback. The values are stored in the journal.
type Obstacle string

// The obstacles. The target is the binary that would be restored.
const (
	Disabled     Obstacle = "disabled"      // automatic rollback is off
	NoTarget     Obstacle = "no-target"     // the target is missing or was changed
	Migrated     Obstacle = "migrated"      // NoWayBack was called, here or in the fleet
	Barrier      Obstacle = "barrier"       // a barrier file would keep the target from starting
	Revoked      Obstacle = "revoked"       // a key that signed the target is no longer trusted
	OlderLibrary Obstacle = "older-library" // the target's library is too old for this one
	Unreadable   Obstacle = "unreadable"    // the Readable hook objects
	Unanswered   Obstacle = "unanswered"    // the Readable hook has given no answer
	Unvouched    Obstacle = "unvouched"     // nobody vouches for a database or, after run and bake time, for any data
	Noted        Obstacle = "noted"         // the journal has an earlier refusal, for processes that cannot gather the facts
	Diverged     Obstacle = "diverged"      // the target mishandles entries of the replicated log
	Withdrawn    Obstacle = "withdrawn"     // the publisher has withdrawn the target
	Superseded   Obstacle = "superseded"    // a package has replaced the binaries since
	Failed       Obstacle = "failed"        // the target has failed before
	Alarmed      Obstacle = "alarmed"       // the target was left under an alarm
	DataRestored Obstacle = "data-restored" // the rollback from the target has restored a copy of the data
)

// Facts say which obstacles exist.
type Facts map[Obstacle]bool

// A Verdict says whether a rollback may happen.
type Verdict int

const (
	Allowed Verdict = iota
	Barred
	Unknown // the last known answer stands
)

// An Answer is a Verdict with its reason, which is "" for Allowed.
type Answer struct {
	Verdict Verdict
	Reason  Obstacle
}

// Allows reports whether the verdict is Allowed.
func (a Answer) Allows() bool { return a.Verdict == Allowed }

// Decide answers whether a rollback may happen on the occasion.
func Decide(facts Facts, occasion Occasion) Answer {
	obstacles := occasion.obstacles()
	first := slices.IndexFunc(obstacles, func(o Obstacle) bool { return facts[o] })
	if first < 0 {
		return Answer{Verdict: Allowed}
	}

	// A hanging hook may be the fault of the release, which must not thereby prevent its own rollback.
	if obstacles[first] == Unanswered && occasion == AfterAcceptance {
		return Answer{Unknown, Unanswered}
	}
	return Answer{Barred, obstacles[first]}
}

// obstacles returns the obstacles that count on the occasion, in the order in which they are reported.
func (o Occasion) obstacles() []Obstacle {
	switch o {
	case AtStart:
		// The server is down, so only what makes the rollback impossible counts.
		return []Obstacle{Migrated, Unreadable, NoTarget}
	case OnPutBack:
		// The server is down or hangs, but the target would not start on a database for which nobody vouches.
		return []Obstacle{Migrated, Unreadable, NoTarget, Unvouched}
	case InTrial:
		// The target was serving moments ago.
		return []Obstacle{Disabled, Migrated, Unreadable, NoTarget}
	case AfterAcceptance:
		return []Obstacle{
			Disabled, NoTarget, Migrated, Barrier, Revoked, OlderLibrary, Noted, Unvouched, Unreadable, Unanswered,
		}
	case AfterRollback:
		// The target has read this version's data before. But an operator has left it, perhaps for a good reason.
		return []Obstacle{Disabled, NoTarget, Migrated, Barrier, Revoked, Noted, Withdrawn, Failed, Alarmed, DataRestored}
	case AfterFailedStart:
		// The target has just failed, but it served in between, and otherwise nothing would.
		return []Obstacle{NoTarget, Migrated, Barrier, Revoked, Noted, Withdrawn, DataRestored}
	case OnRequest:
		// Other obstacles are warnings, because nothing else may restore service.
		return []Obstacle{NoTarget, Migrated, Barrier, Unvouched, Unreadable, Unanswered}
	}
	return []Obstacle{NoTarget, Migrated, Unreadable, Withdrawn, Diverged, Superseded, Alarmed}
}
