package screen

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A Digest replaces the transcript when watching a large cluster. It passes the first failures on, and derives the
// progress from the status, because the record keeps too few lines for a client to see them all.
type Digest struct {
	troubles int // failure lines so far
	wave     int // the last wave reported
	part     int // the last progress reported, in tenths or quarters of the members
	cuts     int // lines about cut requests
}

const (
	maxTroubles      = 3
	maxReportedWaves = 10 // with more waves, progress is reported only in tenths of the members

	typeProgress = "progress" // type of the digest's progress lines, which the live line replaces
)

// Line filters the event log of a large cluster's upgrade. It returns the line to print for l, and false if l is
// suppressed.
func (d *Digest) Line(v term.View, l tracking.Line) (tracking.Line, bool) {
	l.Text = ServerText(v, withoutFailureCount(l.Text))

	switch l.Type {
	case "wave.started", "member.done", "member.joined", "member.left", "member.caught-up":
		return l, false // routine progress
	case "member.cut": // a restart has interrupted work; only the first few such lines pass
		d.cuts++
		return limitLines(l, d.cuts, "further cut work is not shown; --all shows each")
	}

	// Cluster-wide events always pass.
	for _, clusterWide := range []string{"run.", "fleet.", "leader.", "canary."} {
		if strings.HasPrefix(l.Type, clusterWide) {
			return l, true
		}
	}

	// Of the remaining events, only the first few failures pass.
	if !isFailure(l) {
		return l, false
	}
	d.troubles++
	return limitLines(l, d.troubles, "further failures are only counted; --all shows each")
}

// limitLines returns the line to print for l, which is the nth of its kind, and false if there is none. The first line
// over the limit is replaced by notice.
func limitLines(l tracking.Line, n int, notice string) (tracking.Line, bool) {
	if n == maxTroubles+1 {
		return tracking.Line{At: l.At, Type: "watching", Text: notice}, true
	}
	return l, n <= maxTroubles
}

// Status returns a progress line for a large cluster's upgrade, and whether to print it. A line is due at each new
// batch of members (wave) and each completed quarter of the members. With no waves, or too many to report, it is due at
// each tenth.
func (d *Digest) Status(s *api.Status) (tracking.Line, bool) {
	if s.Status != string(tracking.Working) {
		return tracking.Line{}, false
	}
	if s.Waves == nil || len(s.Waves.Sizes) > maxReportedWaves {
		return d.progressLine(s, 10)
	}

	// Record the progress even if the line of a new wave replaces it.
	line, due := d.progressLine(s, 4)
	if s.Waves.Current > d.wave && s.Waves.Current <= len(s.Waves.Sizes) {
		d.wave = s.Waves.Current
		return newWaveLine(s), true
	}
	return line, due
}

// progressLine divides the members into equal parts, and records how many of those are complete. It returns a summary
// of the progress, which is due if a further part is complete.
func (d *Digest) progressLine(s *api.Status, parts int) (line tracking.Line, due bool) {
	complete := parts * (s.Progress.Done + s.Progress.Skipped) / max(s.Progress.Total, 1)
	if complete > d.part {
		d.part = complete
		due = complete < parts // the end of the run is reported by its result instead
	}
	return tracking.Line{At: s.ObservedAt, Type: typeProgress, Text: largeProgress(s)}, due
}

// newWaveLine returns the line that announces the current wave of s.
func newWaveLine(s *api.Status) tracking.Line {
	waves := s.Waves
	size := humanize.Count(waves.Sizes[waves.Current-1], "member", "members")
	text := fmt.Sprintf("%s: %s; %d done%s", waveText(waves), size, s.Progress.Done, leftSuffix(s))
	return tracking.Line{At: s.ObservedAt, Type: "wave", Text: text}
}

// largeProgress describes the progress of a large run on one line.
func largeProgress(s *api.Status) string {
	text := fmt.Sprintf("%s, %d in flight", progressText(s), len(situation.InFlightIDs(s)))
	if w := s.Waves; w != nil && w.Current > 0 {
		text += ", wave " + waveText(w)
	}
	return text + leftSuffix(s)
}

// withoutFailureCount reduces the transcript line of a tolerated failure to its cause. Other lines are unchanged.
func withoutFailureCount(line string) string {
	_, cause, _ := strings.Cut(line, "the run goes on without it: ")
	return cmp.Or(cause, line)
}
