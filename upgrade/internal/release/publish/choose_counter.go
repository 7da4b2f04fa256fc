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
	counter, err := f.chooseCounter(v, given)
	if err != nil {
		return 0, err
	}
	if f.Feed.Find(v) != nil {
		return counter, nil // already published; Add compares the archives
	}

	for _, other := range f.Feed.Releases {
		order, known := version.Compare(v, other.Version)
		isOlder := known && order < 0
		mayBeNewer := !known || order > 0 // if the order is unknown, the release that is being added counts as newer

		switch {
		case counter == other.Counter:
			text := fmt.Sprintf("%s would have the same counter as %s, %d", v, other.Version, counter)
			return 0, counterRefusal(text, "give it another version")
		case counter > other.Counter && isOlder:
			text := fmt.Sprintf("with the counter %d, a server that installs %s could never install %s, which has %d",
				counter, v, other.Version, other.Counter)
			return 0, counterRefusal(text, "give it a counter between those of the versions before and after it")
		case counter < other.Counter && mayBeNewer:
			text := fmt.Sprintf("with the counter %d, a server that has installed %s, which has %d, "+
				"could never install %s",
				counter, other.Version, other.Counter, v)
			return 0, counterRefusal(text, "give it a higher counter")
		}
	}
	return counter, nil
}

// chooseCounter returns the counter for the version v. If the feed has a CounterBase, the counter is derived from v.
// Otherwise it is the maintainer's choice, given, which is 0 if there is none.
func (f *Folder) chooseCounter(v string, given uint64) (uint64, error) {
	counter := given
	if base := f.Feed.CounterBase; base != nil {
		derived, ok := version.Counter(v)
		if !ok {
			return 0, counterRefusal("no counter can be derived from the version "+v,
				"give it a version such as 1.4.2 or 1.5.0-rc.1 (also alpha, beta); with GoReleaser, build a tag, not a snapshot")
		}

		counter = *base + derived
		if given != 0 && given != counter {
			return 0, counterRefusal(
				fmt.Sprintf("this feed derives counters from versions: the counter of %s is %d, not %d",
					v, counter, given),
				fmt.Sprintf("omit --counter; or, for an archive that you pack yourself, give --counter %d", counter))
		}
	}

	if counter == 0 { // it was neither derived nor given
		return 0, counterRefusal("this feed was created with --counter, so each release needs one", "give --counter")
	}
	return counter, nil
}

// counterRefusal returns the error for a release whose anti-downgrade counter is missing or out of order.
func counterRefusal(text, remedy string) error {
	return &api.Refusal{Kind: api.Conflict, Reason: reasons.CounterOrder, Message: text, Remedy: remedy}
}
