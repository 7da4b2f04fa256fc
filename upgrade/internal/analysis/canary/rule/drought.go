package rule

import (
	"fmt"
	"math"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

const (
	patience  = 15   // seconds without a success, before a drought counts
	minBarren = 5    // of them with requests
	onset     = 10   // seconds after the first request in which a drought must begin, to be blamed on the release
	maxChance = 1e-6 // that the previous binary would have had as many barren seconds in a row

	// Seconds without a request, after which a drought is forgotten unless it is conclusive. The second is for routes
	// that are not established: their next request may be days away.
	droughtExpiry, rareExpiry = 600, 60
)

// A drought is the time since the last successful response on one route. Times are seconds of the Judge.
type drought struct {
	lastGood    int
	first, last int // barren second
	barren      int
	counts      traffic.Counts
	conclusive  bool // then only a success ends it
}

func (d *drought) add(now int, c traffic.Counts, expiry int) {
	switch {
	case c.Works():
		*d = drought{lastGood: now}
	case c.Begun > 0:
		if d.barren++; d.barren == 1 {
			d.first = now
		}
		d.last = now
		fallthrough
	case now-d.last < expiry || d.conclusive:
		d.counts.Add(c)
	default:
		d.clear()
	}
}

func (d *drought) clear() { *d = drought{lastGood: d.lastGood} }

// refused reports whether the server has mostly rejected the requests, which it may do on purpose.
func (d *drought) refused() bool { return 2*d.counts.Rejected >= d.counts.Begun }

// unauthorized reports whether the rejections are mostly 401, as after any restart that loses the sessions.
func (d *drought) unauthorized() bool { return 2*d.counts.Unauthorized >= d.counts.Rejected }

// hangs reports whether a notable share of the requests is still waiting for a response.
func (d *drought) hangs() bool { return 10*(d.counts.Begun-d.counts.Ended()) > d.counts.Begun }

// judge compares the drought with the profile of the previous binary. The release is blamed only if there was no
// success after the second onsetEnd. what begins the text of a conclusive finding.
func (d *drought) judge(now, onsetEnd int, old Profile, what string) (f Finding) {
	if d.barren == 0 {
		return f
	}
	length, wait := time.Duration(now-d.first+1)*time.Second, patience*time.Second
	if d.hangs() {
		wait += 2 * old.Slowest
	}
	withRestart := d.lastGood <= onsetEnd && old.Dry < dryAtEnd
	d.conclusive = d.conclusive || d.barren >= minBarren && length >= wait &&
		math.Pow(old.barrenChance(), float64(d.barren)) < maxChance
	switch {
	case d.conclusive:
		f = Finding{Verdict: Degraded, Text: fmt.Sprintf("%s for %v", what, length), Hangs: d.hangs()}
		if withRestart {
			f.Verdict = Failed
		} else if old.Dry >= dryAtEnd {
			f.Text += "; that began before the restart"
		}
	case withRestart:
		f.Verdict = Doubt
	}
	return f
}
