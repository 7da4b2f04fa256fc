package rule

// A Verdict is the state of the evidence. A greater one is worse.
type Verdict int

const (
	Fine     Verdict = iota // also without traffic
	Doubt                   // something has begun that may lead to one of the others
	Degraded                // alarm, and hold the run
	Failed                  // roll back
)

// A Finding is a Verdict with its cause. Only Degraded and Failed have one.
type Finding struct {
	Verdict Verdict
	Hangs   bool // requests get no response

	// Text continues a sentence that begins with the version. It names the worst route if that is a pattern of the
	// router. Any other name may contain secrets, and is only in Route.
	Text  string
	Route string
}

// Worse returns other if that has a worse verdict, and otherwise f.
func (f Finding) Worse(other Finding) Finding {
	if other.Verdict > f.Verdict {
		return other
	}
	return f
}

// atMost limits the verdict of f.
func (f Finding) atMost(v Verdict) Finding {
	if f.Verdict = min(f.Verdict, v); f.Verdict < Degraded {
		return Finding{Verdict: f.Verdict}
	}
	return f
}

// withRoute adds the worst route to f, if f has a text. r may be nil.
func (f Finding) withRoute(r *route) Finding {
	switch {
	case r == nil || f.Text == "":
	case r.old.Pattern:
		f.Text += " (worst route: " + r.name + ")"
	default:
		f.Route = r.name
	}
	return f
}
