package decide

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file formats parts of messages.

// signedBy describes the signers of a for the transcript.
func signedBy(a runstate.Archive) string {
	if a.Unsigned {
		return "NOT signed, accepted because unsigned archives are allowed here"
	}
	return strings.Join(append([]string{"signed by"}, a.SignedBy...), " ")
}

// By returns " by " followed by who, or "" if who is empty.
func By(who string) string {
	if who == "" {
		return ""
	}
	return " by " + who
}

// waitSuffix returns a clause that appends the wait reason w to a message, or "" if w is nil.
func waitSuffix(w *tracking.Waiting) string {
	if w == nil {
		return ""
	}
	return "; it waited because " + w.Message
}

// FormatDuration formats d for a message, with less precision as d grows.
func FormatDuration(d time.Duration) string {
	if d < time.Second {
		return d.Round(time.Millisecond).String()
	}
	if d < 10*time.Second {
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}

// describeState returns the state of a turn as a phrase for messages, as in "m1 is preparing".
func describeState(state tracking.State) string {
	switch state {
	case tracking.Granted:
		return "about to begin its turn"
	case tracking.Claimed:
		return "preparing"
	}
	return string(state)
}
