package api

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// Waves say how a run goes through its members, or would. Only a run with a tracking.Rollout has them.
type Waves struct {
	Rollout tracking.Rollout `json:"rollout"` // with the defaults of the server

	// Sizes are the members of each wave, as far as that can be foreseen. The leader is the last wave.
	Sizes   []int `json:"sizes"`
	Current int   `json:"current"` // number of the wave that was begun last, from 1; 0 before the first
	AtOnce  int   `json:"at_once"` // the most turns in flight at a time in what is left of the run, by all limits

	// Left is an estimate of the time until the run has finished, without pauses; 0 once it has ended.
	Left time.Duration `json:"left_ns"`

	// Notes are a sentence each: why members go one at a time in spite of Rollout.Waves, and what else is not as one may expect.
	Notes []string `json:"notes,omitempty"`

	Failed []string `json:"failed,omitempty"` // members that have failed within Rollout.MaxFailures
}
