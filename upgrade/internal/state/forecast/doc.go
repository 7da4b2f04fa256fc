// Package forecast predicts the waves and the duration of a run, for plans and for the status. It is pure, and no step
// of a run depends on it.
package forecast
