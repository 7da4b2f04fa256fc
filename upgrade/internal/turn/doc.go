// Package turn is this member's own part of a run.
package turn
