package publish

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// MaxCounterBase is the largest base that keeps every counter derived from a version below 2^53.
const MaxCounterBase = 1<<53 - 9000e12

// Counter returns the anti-downgrade counter for a release of version v. given is the maintainer's choice, or 0 for
// none. Counter returns an error if the counters in the feed would not be in the order of the versions.
func (f *Folder) Counter(v string, given uint64) (uint64, error) {
	counter := given
	if base := f.Feed.CounterBase; base != nil {
		derived, ok := version.Counter(v)
		if !ok {
			return 0, counterRefusal("no counter can be derived from the version "+v,
				"give it a version such as 1.4.2 or 1.5.0-rc.1 (also alpha, beta); with GoReleaser, build a tag, not a snapshot")
		}
		if counter = *base + derived; given != 0 && given != counter {
			return 0, counterRefusal(fmt.Sprintf("this feed derives counters from versions: the counter of %s is %d, not %d", v, counter, given),
				fmt.Sprintf("omit --counter; or, for an archive that you pack yourself, give --counter %d", counter))
		}
	}
	if counter == 0 {
		return 0, counterRefusal("this feed was created with --counter, so each release needs one", "give --counter")
	}
	if f.Feed.Find(v) != nil { // already published; Add compares the archives
		return counter, nil
	}
	for _, r := range f.Feed.Releases {
		order, known := version.Compare(v, r.Version)
		switch {
		case counter == r.Counter:
			return 0, counterRefusal(fmt.Sprintf("%s would have the same counter as %s, %d", v, r.Version, counter), "give it another version")
		case known && order < 0 && counter > r.Counter:
			return 0, counterRefusal(fmt.Sprintf("with the counter %d, a server that installs %s could never install %s, which has %d",
				counter, v, r.Version, r.Counter), "give it a counter between those of the versions before and after it")
		case counter < r.Counter && (!known || order > 0):
			return 0, counterRefusal(fmt.Sprintf("with the counter %d, a server that has installed %s, which has %d, could never install %s",
				counter, r.Version, r.Counter, v), "give it a higher counter")
		}
	}
	return counter, nil
}

// counterRefusal returns the error for a release whose anti-downgrade counter is missing or out of order.
func counterRefusal(text, remedy string) error {
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.CounterOrder, Message: text, Remedy: remedy}
}
