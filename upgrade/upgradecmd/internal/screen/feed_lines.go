package screen

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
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
	add("min-age", humanize.Span(max(p.MinAge, 0)), p.MinAge != 0)
	add("only", p.Only, p.Only != "")
	add("channel", p.Channel, p.Channel != "")
	if p.Wariness != nil {
		add("wariness", fmt.Sprint(*p.Wariness), true)
	}
	add("bake-time", humanize.Span(max(p.BakeTime, 0)), p.BakeTime != 0)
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
	waiting := f.Waiting
	download := f.Download
	switch {
	case waiting == nil: // the server reports a wait unless it is about to install a release
		return append(lines, labelled(v, "Updates", "an automatic download or update is about to start")...)
	case waitsForProblem(f):
		return lines // feedHead has already described the problem
	case situation.FeedBlocked(*f) != nil:
		return append(lines, whyLines(v, "BLOCKED", waiting)...)
	case waiting.Reason == reasons.TriedBefore:
		return append(lines, whyLines(v, "HELD", waiting)...)
	case waiting.Reason == reasons.Downloading && download != nil:
		text := term.Clean(waiting.Message) + ", " + term.SizeOf(download.Received, download.Size)
		return append(lines, labelled(v, "Updates", text)...)
	}

	// Any other wait needs no special label or text. It may hide a failed download, so that is shown first.
	lines = append(lines, failedDownloadLines(v, f)...)
	return append(lines, whyLines(v, "Updates", waiting)...)
}

// failedDownloadLines describes a failed download of the latest release, unless f.Waiting already has that reason.
// f.Waiting must not be nil.
func failedDownloadLines(v term.View, f *api.StatusFeed) []string {
	download := f.Download
	if download == nil || download.Failed == nil || download.Version != f.Latest {
		return nil
	}
	if download.Failed.Reason == f.Waiting.Reason {
		return nil
	}
	return labelled(v, "Download", term.Clean(download.Failed.Message+" ("+download.Failed.Reason+")"))
}

// waitsForProblem reports whether updates wait because of the problem with reading the feed.
func waitsForProblem(f *api.StatusFeed) bool {
	return f.Waiting != nil && f.Problem != nil && f.Waiting.Reason == f.Problem.Reason
}

// maxShown is how many releases available shows.
const maxShown = 10

// AvailableText returns the output of the available command: the feed's state and its newer releases.
func AvailableText(v term.View, f api.StatusFeed) []string {
	lines := FeedLines(v, &f)
	if f.Withdrawn != "" {
		text := term.Clean(f.Withdrawn) + "; it is running here. Roll back, or install a fixed release; see:  " +
			v.Hint("status")
		lines = append(labelled(v, "ALERT", text), lines...)
	}
	if len(f.WithdrawnReleases) > 0 {
		withdrawn := Cleaned(slices.Sorted(maps.Keys(f.WithdrawnReleases)))
		lines = append(lines, labelled(v, "Avoid", "withdrawn releases: "+andMore(withdrawn, maxShown, ", "))...)
	}

	for _, release := range f.Releases[:min(len(f.Releases), maxShown)] {
		lines = append(lines, "")
		lines = append(lines, feedReleaseLines(v, &f, release)...)
	}
	if more := len(f.Releases) - maxShown; more > 0 {
		lines = append(lines, "", fmt.Sprintf("And %d more; -o json has them all.", more))
	}

	triedBefore := func(r api.FeedRelease) bool { return r.Waiting != nil && r.Waiting.Reason == reasons.TriedBefore }
	if slices.ContainsFunc(f.Releases, triedBefore) {
		const text = "Releases older than one that was rolled back cannot be installed."
		lines = append(lines, "")
		lines = append(lines, term.Wrap("", "", text, v.Width)...)
	}
	if f.Latest != "" {
		lines = append(lines, "", "Install "+term.Clean(f.Latest)+":  "+v.Hint("latest"))
	}
	return lines
}

// feedReleaseLines describes one release of the feed f: its version, why it is not installed yet, and its notes.
func feedReleaseLines(v term.View, f *api.StatusFeed, release api.FeedRelease) []string {
	head := term.Clean(release.Version) + "   published " + v.Clock(release.Published)
	if f.WithdrawnReleases[release.Version] != "" {
		head += "   WITHDRAWN"
	} else if release.Required {
		head += "   required"
	}
	lines := []string{head}

	if release.Waiting != nil {
		shownWithFeed := f.Waiting != nil && f.Waiting.Message == release.Waiting.Message
		if !shownWithFeed {
			lines = append(lines, whyLines(v, "  waits", release.Waiting)...)
		}
	}

	// The bar distinguishes release notes from the command's output.
	for line := range strings.Lines(release.Notes) {
		lines = append(lines, term.Wrap("  | ", "  | ", feed.PlainText(line), v.Width)...)
	}
	return lines
}

// feedPlain returns the key=value status lines, for scripts, about automatic updates from the release feed.
func feedPlain(f *api.StatusFeed) []string {
	if f == nil {
		return nil
	}

	latest := cmp.Or(term.Clean(f.Latest), "none")
	head := fmt.Sprintf("feed=%s  serial=%d  latest=%s", term.Clean(f.Policy.Mode), f.Serial, latest)
	head += timePair("asked", f.CheckedAt)
	if f.Withdrawn != "" {
		head += "  withdrawn=" + term.Quote(f.Withdrawn)
	}
	lines := []string{head}

	if f.Problem != nil {
		lines = append(lines, feedWaitPlain(f, "feed-problem", f.Problem)...)
	}
	if f.Waiting != nil && !waitsForProblem(f) { // a wait for f.Problem would only repeat it
		lines = append(lines, feedWaitPlain(f, "feed-waiting", f.Waiting)...)
	}
	return lines
}

// feedWaitPlain returns the line with key for w, which is the problem or the wait of f. If w needs manual intervention,
// a second line says what to do.
func feedWaitPlain(f *api.StatusFeed, key string, w *tracking.Waiting) []string {
	lines := []string{key + "=" + term.Clean(w.Reason) + timePair("until", w.Until) + "  " + term.Quote(w.Message)}
	if w == situation.FeedBlocked(*f) {
		lines = append(lines, "todo  "+term.Clean(w.Do))
	}
	return lines
}

// timePair formats t as a key=value pair after a gap, or returns "" if t is zero.
func timePair(key string, t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return "  " + key + "=" + term.Stamp(t)
}
