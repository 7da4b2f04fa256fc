package api

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// Waves describes the batches of members that upgrade concurrently, in a planned or actual run with a
// [tracking.Rollout].
type Waves struct {
	// Rollout holds the requested wave sizes and limits, with the server's defaults applied.
	Rollout tracking.Rollout `json:"rollout"`

	// Sizes is the expected number of members in each wave. The leader forms the last wave.
	Sizes []int `json:"sizes"`
	// Current is the number of the most recently started wave, counting from 1. It is 0 before the first.
	Current int `json:"current"`
	// AtOnce is the largest number of members that will upgrade concurrently in the rest of the run, given all limits.
	AtOnce int `json:"at_once"`

	// Left estimates the run's remaining time, without pauses. It is 0 once the run has ended.
	Left time.Duration `json:"left_ns"`

	// Notes explain, one sentence each, where the run departs from the request, for example by upgrading one member at
	// a time.
	Notes []string `json:"notes,omitempty"`

	// Failed lists the failed members that the run has tolerated under Rollout.MaxFailures.
	Failed []string `json:"failed,omitempty"`
}
