package rule

import (
	"fmt"
	"strings"
)

// A Verdict is the result of a comparison so far. Greater values are worse.
type Verdict int

const (
	Fine     Verdict = iota // no sign of a regression, or no traffic
	Doubt                   // a regression may be developing
	Degraded                // raise the alarm, and pause the run
	Failed                  // roll back
)

// A Finding is a Verdict with its cause. Only Degraded and Failed have one.
type Finding struct {
	Verdict  Verdict
	Hangs    bool // requests get no response
	Unserved bool // the failing routes have had no success in this process

	// Text continues a sentence that begins with the version. It names the worst route if that is a pattern of the
	// router. Any other name may contain secrets, and is only in Route.
	Text  string
	Route string

	// Keys identifies what Text describes, separated by spaces; see package finding. Accepted is set if an operator has
	// accepted the first of them.
	Keys     string
	Accepted bool

	inherited bool // the failures began before the restart
}

// Worse returns other if that has a worse verdict, and otherwise f. An accepted finding never hides another one that
// raises the alarm.
func (f Finding) Worse(other Finding) Finding {
	if other.worseThan(f) {
		return other
	}
	return f
}

// worseThan reports whether f takes precedence over other.
func (f Finding) worseThan(other Finding) bool {
	bothAlarm := f.Verdict >= Degraded && other.Verdict >= Degraded
	if bothAlarm && f.Accepted != other.Accepted {
		return other.Accepted // the one that is not accepted wins, whatever its verdict
	}
	return f.Verdict > other.Verdict
}

// atMost returns f with its verdict no worse than v, for cases in which failures may not be the release's fault. A
// verdict milder than Degraded has no explanation, so the text and route are then dropped.
func (f Finding) atMost(v Verdict) Finding {
	f.Verdict = min(f.Verdict, v)
	if f.Verdict < Degraded {
		return Finding{Verdict: f.Verdict}
	}
	return f
}

// withRoute returns f, naming r as the request route that regressed most. A name that is a router's pattern is added to
// the text. One derived from request paths may contain secrets, and goes only into f.Route. f is unchanged if it has no
// text, or r is nil.
func (f Finding) withRoute(r *route) Finding {
	if r == nil || f.Text == "" {
		return f
	}

	if r.old.Pattern {
		f.Text += " (worst route: " + r.name + ")"
	} else {
		f.Route = r.name
	}
	return f
}

// withOthers returns f with the number of further suspect routes in its text, and a few that are patterns of the router.
func (f Finding) withOthers(suspects []*route) Finding {
	if len(suspects) == 0 {
		return f
	}
	f.Text += fmt.Sprintf(", and may have changed on %d more", len(suspects))

	// Any name but a pattern may contain secrets.
	const maxNamed = 3
	var names []string
	for _, r := range suspects {
		if r.old.Pattern && len(names) < maxNamed {
			names = append(names, r.name)
		}
	}
	if len(names) > 0 {
		f.Text += ", including " + strings.Join(names, ", ")
	}
	return f
}
