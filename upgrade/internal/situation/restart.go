package situation

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// inRestart reports whether a rolling restart has taken a member out of service.
func inRestart(s api.Status, id string) bool {
	r, out := s.RollingRestart, []tracking.State{tracking.Prepared, tracking.Restarting, tracking.Rejoining}
	return r.InProgress() && r.Turn != nil && r.Turn.Member == id && slices.Contains(out, r.Turn.State)
}

// DownAfterRestart reports whether the member on which a rolling restart has failed is still out of service.
func DownAfterRestart(s api.Status) bool {
	r := s.RollingRestart
	return r != nil && r.Status == tracking.Failed && r.Turn != nil && !Working(s) &&
		slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
			return m.ID == r.Turn.Member && NotServing(s, m) != "" && (m.Ill == nil || m.Ill.Sub(r.Ended) < LongWait)
		})
}

// RestartFinding describes s.RollingRestart, which must not be nil.
func RestartFinding(s api.Status) Finding {
	r := s.RollingRestart
	f := Finding{Topic: TopicRestart, Severity: Info, Detail: r.Result,
		Headline: "The last rolling restart ended at " + r.Ended.UTC().Format("2006-01-02 15:04 UTC")}
	if r.InProgress() {
		state := map[bool]string{false: "in progress", true: "being cancelled"}[r.Wish == tracking.Cancel]
		f.Headline = fmt.Sprintf("A rolling restart is %s, %d of %d done", state, r.Done, r.Total)
	} else if r.Cut != nil {
		f.Detail += ". Work was cut: " + CutText(r.Cut)
	}
	switch w, t := r.Waiting, r.Turn; {
	case r.Status == tracking.Finished:
		f.Severity = OK
	case DownAfterRestart(s):
		f.Severity = Warning
	case r.InProgress() && w != nil:
		if f.Detail = w.Message; ReasonOf(w.Reason).Wait != Routine && s.ObservedAt.Sub(w.Since) >= LongWait {
			f.Severity, f.Then, f.Deadline = Warning, "The wait ends", w.Until
		}
	case r.InProgress() && t != nil:
		f.Detail = t.Member + " has its turn (" + string(t.State) + ")"
	}
	return f
}
