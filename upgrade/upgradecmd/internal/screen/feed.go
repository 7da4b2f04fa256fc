package screen

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// labelled wraps text, with label in the left column.
func labelled(v term.View, label, text string) []string {
	return term.Wrap(term.Pad(label, 8)+" ", "         ", commandLast(text), v.Width)
}

// policyText formats an update policy as arguments of the auto command.
func policyText(p api.FeedPolicy) string {
	text := p.Mode
	add := func(flag, value string, given bool) {
		if given {
			text += " --" + flag + " " + value
		}
	}
	add("window", "'"+p.Window+"'", p.Window != "")
	add("min-age", SpanText(p.MinAge), p.MinAge != 0)
	add("only", p.Only, p.Only != "")
	add("channel", p.Channel, p.Channel != "")
	if p.Wariness != nil {
		add("wariness", fmt.Sprint(*p.Wariness), true)
	}
	add("bake-time", SpanText(p.BakeTime), p.BakeTime != 0)
	if p.RetryRolledBack {
		text += " --retry-rolled-back"
	}
	return term.Clean(strings.TrimSpace(text + " " + rollout.Flags(p.Rollout)))
}

// whyLines formats w, which explains why an automatic update is delayed or blocked, under label: the reason, until
// when, and what the operator can do.
func whyLines(v term.View, label string, w *tracking.Waiting) []string {
	text := term.Clean(w.Message) + " (" + term.Clean(w.Reason) + ")"
	if w.Until.After(v.Now) {
		text += "; until " + v.Clock(w.Until)
	}
	lines := labelled(v, label, text)
	if do := term.Clean(w.Do); do != "" {
		lines = append(lines, labelled(v, "", CommandsIn(v, do))...)
	}
	return lines
}

// feedHead describes the feed's source, the update policy, and any problem with reading the feed.
func feedHead(v term.View, f *api.StatusFeed) []string {
	text := cmp.Or(term.Clean(f.Source), "followed")
	if !f.CheckedAt.IsZero() {
		text += ", asked " + v.Clock(f.CheckedAt)
	}
	lines := labelled(v, "Feed", text)
	if f.Policy.Mode != "" {
		lines = append(lines, labelled(v, "Policy", policyText(f.Policy))...)
	}
	if f.Problem != nil {
		p := *f.Problem
		p.Until = time.Time{} // it is retried then, and may fail again
		lines = append(lines, whyLines(v, "Problem", &p)...)
	}
	return lines
}

// FeedLines returns the section of the status screen about the release feed and automatic updates.
func FeedLines(v term.View, f *api.StatusFeed) []string {
	if f == nil {
		return nil
	}
	lines := feedHead(v, f)
	w := f.Waiting
	d := f.Download
	switch {
	case w == nil:
		return append(lines, labelled(v, "Updates", "an automatic download or update is about to start")...)
	case f.Problem != nil && w.Reason == f.Problem.Reason:
		return lines
	case situation.FeedBlocked(*f) != nil:
		return append(lines, whyLines(v, "BLOCKED", w)...)
	case w.Reason == reasons.TriedBefore:
		return append(lines, whyLines(v, "HELD", w)...)
	case w.Reason == reasons.Downloading && d != nil:
		return append(lines, labelled(v, "Updates", term.Clean(w.Message)+", "+term.SizeOf(d.Received, d.Size))...)
	case d != nil && d.Failed != nil && d.Version == f.Latest && d.Failed.Reason != w.Reason:
		lines = append(lines, labelled(v, "Download", term.Clean(d.Failed.Message+" ("+d.Failed.Reason+")"))...)
	}
	return append(lines, whyLines(v, "Updates", w)...)
}

// maxShown is how many releases available shows.
const maxShown = 10

// AvailableText returns the output of the available command: the feed's state and its newer releases.
func AvailableText(v term.View, f api.StatusFeed) []string {
	lines := FeedLines(v, &f)
	if f.Withdrawn != "" {
		text := term.Clean(f.Withdrawn) + "; it is running here. Roll back, or install a fixed release; see:  " + v.Hint("status")
		lines = append(labelled(v, "ALERT", text), lines...)
	}
	if all := slices.Sorted(maps.Keys(f.WithdrawnReleases)); len(all) > 0 {
		lines = append(lines, labelled(v, "Avoid", "withdrawn releases: "+andMore(Cleaned(all), maxShown, ", "))...)
	}
	for _, r := range f.Releases[:min(len(f.Releases), maxShown)] {
		head := term.Clean(r.Version) + "   published " + v.Clock(r.Published)
		if f.WithdrawnReleases[r.Version] != "" {
			head += "   WITHDRAWN"
		} else if r.Required {
			head += "   required"
		}
		lines = append(lines, "", head)
		if w := r.Waiting; w != nil && (f.Waiting == nil || w.Message != f.Waiting.Message) {
			lines = append(lines, whyLines(v, "  waits", w)...)
		}
		for line := range strings.Lines(r.Notes) { // the bar distinguishes release notes from the command's output
			lines = append(lines, term.Wrap("  | ", "  | ", feed.PlainText(line), v.Width)...)
		}
	}
	if more := len(f.Releases) - maxShown; more > 0 {
		lines = append(lines, "", fmt.Sprintf("And %d more; -o json has them all.", more))
	}
	if slices.ContainsFunc(f.Releases, func(r api.FeedRelease) bool { return r.Waiting != nil && r.Waiting.Reason == reasons.TriedBefore }) {
		lines = append(append(lines, ""),
			term.Wrap("", "", "Releases older than one that was rolled back cannot be installed.", v.Width)...)
	}
	if f.Latest != "" {
		lines = append(lines, "", "Install "+term.Clean(f.Latest)+":  "+v.Hint("latest"))
	}
	return lines
}

// bakeLines describes until when the new version is monitored after the upgrade. It returns nil if it is not.
func bakeLines(v term.View, s *api.Status) (lines []string) {
	var last *api.StatusBake
	crashes := 0
	for _, m := range s.Members {
		if m.Bake == nil {
			continue
		}
		crashes += m.Bake.Crashes
		if !m.Bake.Until.IsZero() && (last == nil || m.Bake.Until.After(last.Until)) {
			last = m.Bake
		}
	}
	if o := longestObservation(s); last == nil && o != nil {
		faults := "crashes and worse service"
		if situation.IsRollback(s.Run) {
			faults = "crashes and total failure"
		}
		return labelled(v, "Observed", term.Clean(o.Version)+" until "+v.Clock(o.Until)+", for "+faults)
	} else if last == nil {
		return lines
	}
	text := term.Clean(last.Version) + " is monitored until " + v.Clock(last.Until) +
		", and rolled back if it keeps crashing or stays unhealthy"
	if crashes > 0 {
		text += fmt.Sprintf("; crashes so far: %d", crashes)
	}
	return labelled(v, "Bake", text)
}

// longestObservation returns the observation of a new binary that ends last, with the crashes of all members. It
// returns nil if none has a known end.
func longestObservation(s *api.Status) *api.StatusBake {
	var all api.StatusBake
	for _, m := range s.Members {
		if o := m.Observation; o != nil {
			all.Crashes += o.Crashes
			if o.Until.After(all.Until) {
				all.Version = o.Version
				all.Until = o.Until
			}
		}
	}
	if all.Until.IsZero() {
		return nil
	}
	return &all
}

// feedPlain returns the key=value status lines, for scripts, about post-upgrade monitoring (the bake time) and
// automatic updates from the release feed.
func feedPlain(v term.View, s *api.Status) (lines []string) {
	stamp := func(name string, t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return "  " + name + "=" + term.Stamp(t)
	}
	for _, m := range s.Members {
		if b := m.Bake; b != nil {
			line := fmt.Sprintf("bake=%s  on=%s  crashes=%d%s", term.Clean(b.Version), term.Clean(m.ID), b.Crashes, stamp("until", b.Until))
			if b.Alarm != "" {
				line += "  alarm=" + term.Quote(b.Alarm)
			}
			lines = append(lines, line)
		}
	}
	if v.Brief && len(lines) > 1 {
		first := max(0, slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, "  alarm=") }))
		lines = []string{fmt.Sprintf("%s  more=%d", lines[first], len(lines)-1)}
	}
	if o := longestObservation(s); o != nil {
		lines = append(lines, fmt.Sprintf("observed=%s  crashes=%d%s", term.Clean(o.Version), o.Crashes, stamp("until", o.Until)))
	}
	f := s.Feed
	if f == nil {
		return lines
	}
	line := fmt.Sprintf("feed=%s  serial=%d  latest=%s%s", term.Clean(f.Policy.Mode), f.Serial, cmp.Or(term.Clean(f.Latest), "none"),
		stamp("asked", f.CheckedAt))
	if f.Withdrawn != "" {
		line += "  withdrawn=" + term.Quote(f.Withdrawn)
	}
	lines = append(lines, line)
	for name, w := range []*tracking.Waiting{f.Problem, f.Waiting} {
		if w != nil && (name == 0 || f.Problem == nil || w.Reason != f.Problem.Reason) {
			key := []string{"feed-problem=", "feed-waiting="}[name]
			lines = append(lines, key+term.Clean(w.Reason)+stamp("until", w.Until)+"  "+term.Quote(w.Message))
			if w == situation.FeedBlocked(*f) {
				lines = append(lines, "todo  "+term.Clean(w.Do))
			}
		}
	}
	return lines
}

// SpanText formats a duration in the syntax of the flags.
func SpanText(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d <= 0:
		return "0"
	case d%day == 0:
		return strconv.Itoa(int(d/day)) + "d"
	case d%time.Hour == 0:
		return strconv.Itoa(int(d/time.Hour)) + "h"
	}
	return term.LimitText(d)
}
