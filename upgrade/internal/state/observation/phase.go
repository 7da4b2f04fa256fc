// Package observation decides whether an accepted binary is still observed, and in which phase. It is pure. The journal
// stores the facts, so the answer is also available to a starting process and to the watchdog.
package observation

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
)

// Facts describe an accepted binary on one member.
type Facts struct {
	BakeTime time.Duration // 0 if there is none, or it is over
	SinceRun time.Duration // time for which the binary has served since its run ended; 0 during the run
	Analyzed bool          // the run has not skipped canary analysis
	Crashing bool          // it has raised the alarm by crashing, and has not recovered
	Alarmed  bool          // an alarm from its bake time is still raised
}

// A State says whether an accepted binary is still observed.
type State struct {
	Observed bool          // crashes are counted, and traffic is judged
	Left     time.Duration // the least time until the observation ends
	Late     bool          // the run and the bake time are over
	Phase    consequence.Phase
}

// Of returns the state of the observation period that follows a binary's acceptance.
func Of(facts Facts) State {
	length := facts.BakeTime
	if facts.Analyzed {
		length = max(length, limits.ObservationTime)
	}
	left := max(0, length-facts.SinceRun)

	// The bake time lasts for as long as BakeTime is set: that field is 0 once it is over.
	if facts.BakeTime != 0 {
		return State{Observed: true, Left: left, Phase: consequence.BakeTime}
	}
	if facts.SinceRun <= 0 {
		return State{Observed: true, Left: left, Phase: consequence.Run}
	}

	// The run and any bake time are over. An alarm prolongs the period, since only an observed binary can be seen to
	// recover.
	alarmed := facts.Crashing || facts.Alarmed
	if left > 0 || alarmed {
		return State{Observed: true, Left: left, Late: true, Phase: consequence.Watch}
	}
	return State{Late: true}
}

// IntendedExitHint returns the end of a message about exits that were counted as crashes. doubt says why they may have
// been intended.
func IntendedExitHint(doubt string) string {
	return " (" + doubt + "; if an exit is intended, the application must call AskedToEnd first)"
}
