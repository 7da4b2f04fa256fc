package screen

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// maxSizes is how many sizes of waves are written out.
const maxSizes = 6

// sizesText formats the number of members in each batch (wave) of an upgrade, collapsing repetitions: "1, 50, 3 x 250,
// 198, 1".
func sizesText(sizes []int) string {
	var parts []string
	for len(sizes) > 0 {
		repeats := leadingRepeats(sizes)
		if repeats > 2 {
			parts = append(parts, fmt.Sprintf("%d x %d", repeats, sizes[0]))
			sizes = sizes[repeats:]
		} else {
			parts = append(parts, strconv.Itoa(sizes[0]))
			sizes = sizes[1:]
		}
	}

	if len(parts) > maxSizes {
		parts = append(parts[:maxSizes-1], "...")
	}
	return strings.Join(parts, ", ")
}

// leadingRepeats counts the consecutive elements at the start of sizes that equal the first. sizes must not be empty.
func leadingRepeats(sizes []int) int {
	repeats := 1
	for repeats < len(sizes) && sizes[repeats] == sizes[0] {
		repeats++
	}
	return repeats
}

// leftSpan formats an estimate of the remaining time. From five minutes up, it omits the seconds.
func leftSpan(d time.Duration) string {
	if d >= 5*time.Minute {
		d = d.Round(time.Minute)
	}
	return term.SpanText(d)
}

// paceText describes how many members are upgraded at a time.
func paceText(w *api.Waves) string {
	if w == nil || w.AtOnce <= 1 {
		return "one at a time"
	}
	return fmt.Sprintf("up to %d at a time", w.AtOnce)
}

// waveText formats the current wave and the number of waves: "4 of 7".
func waveText(w *api.Waves) string {
	return fmt.Sprintf("%d of %d", w.Current, max(w.Current, len(w.Sizes)))
}

// leftSuffix returns a suffix such as ", about 9s left", or "" if the run's remaining time is unknown.
func leftSuffix(s *api.Status) string {
	if left := situation.In(s).Left; left > 0 {
		return ", about " + leftSpan(left) + " left"
	}
	return ""
}

// paceUnknown reports whether the output must omit how many members were upgraded at a time. AtOnce covers only the
// rest of an upgrade, so after the end it may claim one at a time although there were larger batches (waves).
func paceUnknown(s *api.Status) bool {
	hadBatches := slices.ContainsFunc(s.Waves.Sizes, func(size int) bool { return size > 1 })
	return situation.Ended(s) && s.Waves.AtOnce <= 1 && hadBatches
}

// wavesText describes the batches (waves) in which members are upgraded: the current one, their number and their sizes,
// as in "2 of 3 (1, 5, 20)". It returns "none" if the upgrade has no waves.
func wavesText(w *api.Waves) string {
	if w.Rollout.Waves == "" || len(w.Sizes) == 0 {
		return "none"
	}

	position := strconv.Itoa(len(w.Sizes))
	if w.Current > 0 {
		position = waveText(w)
	}
	return position + " (" + sizesText(w.Sizes) + ")"
}

// limitsText describes a run's limits on zones, unavailable members and failures, or returns "" if it has none. failed
// is the number of failures so far.
func limitsText(w *api.Waves, failed int) string {
	var parts []string
	if w.Rollout.ByZone {
		parts = append(parts, "one zone at a time")
	}
	if w.Rollout.MaxDown != "" {
		parts = append(parts, "at most "+term.Clean(w.Rollout.MaxDown)+" down")
	}
	if n := w.Rollout.MaxFailures; n > 0 {
		text := humanize.Count(n, "failure", "failures") + " allowed"
		if failed > 0 {
			text += fmt.Sprintf(", %d so far", failed)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ", ")
}

// notesText joins the server's remarks on an upgrade's batches (waves) into one text for display.
func notesText(v term.View, w *api.Waves) string { return ServerText(v, strings.Join(w.Notes, "; ")) }

// wavesLines returns the status lines about the batches (waves) in which members are upgraded, and the limits on
// failures and downtime. It returns nil if the upgrade has none.
func wavesLines(v term.View, s *api.Status) []string {
	w := s.Waves
	if w == nil {
		return nil
	}
	text := wavesText(w)
	if !paceUnknown(s) {
		text += ", " + paceText(w)
	}
	lines := labelled(v, "Waves", text+leftSuffix(s))
	if limits := limitsText(w, len(failedIDs(s))); limits != "" {
		lines = append(lines, labelled(v, "Limits", limits)...)
	}
	if len(w.Notes) > 0 && !situation.Ended(s) {
		lines = append(lines, labelled(v, "Note", notesText(v, w))...)
	}
	return lines
}

// wavesPlain formats the progress of an upgrade's batches (waves) as one line of key=value pairs for scripts. An
// unknown value is "-", such as the remaining time while the upgrade is blocked.
func wavesPlain(v term.View, s *api.Status) []string {
	w := s.Waves
	if w == nil {
		return nil
	}

	atOnce := strconv.Itoa(w.AtOnce)
	left := term.SpanText(w.Left)
	if paceUnknown(s) {
		atOnce = "-"
	}
	if situation.HeldUp(s) {
		left = "-"
	}

	line := fmt.Sprintf("wave=%d  waves=%d  at_once=%s  left=%s  failed=%d  rollout=%s",
		w.Current, len(w.Sizes), atOnce, left, len(failedIDs(s)), term.Quote(rollout.Flags(w.Rollout)))
	if len(w.Notes) > 0 {
		line += "  note=" + term.Quote(notesText(v, w))
	}
	return []string{line}
}

// WithFlags returns a message suffix such as ", with --waves 1,5" for the batching options r, or "" if none is set.
func WithFlags(r tracking.Rollout) string {
	if flags := rollout.Flags(r); flags != "" {
		return ", with " + flags
	}
	return ""
}

// skippedCount returns the number of members to display as skipped. Progress.Skipped also includes members that failed
// without stopping the upgrade, but those are displayed as failed.
func skippedCount(s *api.Status) int { return max(0, s.Progress.Skipped-len(situation.Tolerated(s))) }

// failedIDs returns all members whose upgrade has failed, whether or not the failure was tolerated.
func failedIDs(s *api.Status) (ids []string) {
	for _, m := range s.Members {
		if m.State == string(tracking.TurnFailed) {
			ids = append(ids, term.Clean(m.ID))
		}
	}
	for _, id := range Cleaned(situation.Tolerated(s)) { // it may have left the fleet since
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}
