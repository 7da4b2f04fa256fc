package rule

import (
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// maxKeys limits the keys of one finding, which are stored in the record.
const maxKeys = 64

// Accept sets the keys of the findings that an operator has accepted. They are still reported, unless there is another.
func (j *Judge) Accept(keys []string) {
	if slices.Equal(keys, j.accepted) {
		return
	}
	j.accepted = keys

	// The scores of all routes together must not present an accepted route as a new finding.
	for _, r := range j.routes {
		mayFail := j.accepts(finding.Outage, r)
		mayBeSlow := slices.Contains(keys, finding.OnRoute(finding.Latency, r.name))
		if mayFail && !r.mayFail {
			j.errors = score{}
		}
		if mayBeSlow && !r.mayBeSlow {
			j.latency = score{}
		}
		r.mayFail = mayFail
		r.mayBeSlow = mayBeSlow
	}
}

// accepts reports whether an operator has accepted that kind of finding on r.
func (j *Judge) accepts(kind string, r *route) bool {
	return finding.Covers(j.accepted, finding.OnRoute(kind, r.name))
}

// Label returns f with the given key.
func (j *Judge) Label(f Finding, key string) Finding {
	if f.Verdict == Fine {
		return f
	}
	f.Keys = key
	f.Accepted = finding.Covers(j.accepted, key)
	return f
}

// labelRoute returns f with the key for that kind of finding on r.
func (j *Judge) labelRoute(f Finding, kind string, r *route) Finding {
	if f.Verdict == Fine {
		return f
	}
	return j.Label(f, finding.OnRoute(kind, r.name))
}

// withKeys returns f with the keys of further findings that its text mentions.
func (f Finding) withKeys(others []string) Finding {
	if f.Verdict < Degraded {
		return f
	}

	// The finding's own key stays first, and is not repeated.
	further := slices.DeleteFunc(others, func(key string) bool { return key == f.Keys })
	keys := append([]string{f.Keys}, further...)
	if len(keys) > maxKeys {
		keys = keys[:maxKeys]
	}
	f.Keys = strings.Join(keys, " ")
	return f
}
