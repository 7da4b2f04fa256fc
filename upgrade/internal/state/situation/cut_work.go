package situation

import (
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
)

// Two processes report the requests that a restart cuts: the old one announces them, and the new one counts them. Both
// notes are recorded, because either may be missing. The record holds only their texts, also from released versions of
// this library, so this file both writes and reads them. A note that is not recognized is merely shown.
const (
	announcedCutFormat = "the restart cuts %s that outlasted the drain"
	countedCutFormat   = "the restart closed %s: %d with an HTTP request in flight"
)

// AnnouncedCut returns the note in which a process announces that its restart will cut requests.
func AnnouncedCut(requests int) string {
	return fmt.Sprintf(announcedCutFormat, humanize.Count(requests, "request", "requests"))
}

// CountedCut returns the note in which a process counts the connections that its start has closed, and how many of
// those had requests.
func CountedCut(connections, requests int) string {
	return fmt.Sprintf(countedCutFormat, humanize.Count(connections, "connection", "connections"), requests)
}

// announcedRequests returns the number of requests in note, and whether that is an AnnouncedCut.
func announcedRequests(note string) (requests int, ok bool) {
	var unit string
	_, err := fmt.Sscanf(note, fmt.Sprintf(announcedCutFormat, "%d %s"), &requests, &unit)
	return requests, err == nil
}

// countedRequests returns the number of requests in note, and whether that begins with a CountedCut.
func countedRequests(note string) (requests int, ok bool) {
	var connections int
	var unit string // includes the colon
	_, err := fmt.Sscanf(note, strings.Replace(countedCutFormat, "%s:", "%d %s", 1), &connections, &unit, &requests)
	return requests, err == nil
}

// isCountedLater reports whether note announces requests that the same restart has counted in one of the later notes.
func isCountedLater(note tracking.Line, later []tracking.Line) bool {
	announced, ok := announcedRequests(note.Text)
	if !ok {
		return false
	}

	for _, other := range later {
		if other.Member != note.Member {
			continue
		}
		if _, isNextRestart := announcedRequests(other.Text); isNextRestart {
			return false
		}
		if counted, ok := countedRequests(other.Text); ok {
			return counted == announced
		}
	}
	return false
}

// withoutRepeats returns cut without the announcements of requests that were also counted.
func withoutRepeats(cut tracking.CutWork) tracking.CutWork {
	recorded := cut.Lines
	cut.Lines = nil
	for i, note := range recorded {
		if isCountedLater(note, recorded[i+1:]) {
			cut.Total--
		} else {
			cut.Lines = append(cut.Lines, note)
		}
	}
	return cut
}

// CutText lists on one line the requests and jobs that restarts interrupted, each once.
func CutText(recorded *tracking.CutWork) string {
	cut := withoutRepeats(*recorded)

	var parts []string
	for _, line := range cut.Lines {
		parts = append(parts, line.Member+": "+line.Text)
	}
	if more := cut.Total - len(cut.Lines); more > 0 {
		parts = append(parts, fmt.Sprintf("And %d more", more))
	}
	return strings.Join(parts, ". ")
}
