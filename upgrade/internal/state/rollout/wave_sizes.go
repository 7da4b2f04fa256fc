// Package rollout declares the options of a run for the commands and the HTTP API: see Options.Table. It also
// validates a tracking.Rollout and converts its sizes to numbers of members, which package decide enforces.
package rollout

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	// MaxInFlight limits the concurrent turns of a run, however large its wave, because they all write the same value.
	MaxInFlight = 50
	// MaxFailures is the highest allowed Rollout.MaxFailures. It is limited because the run lists every failure.
	MaxFailures = 200

	maxSizes = 20 // entries in the list of wave sizes
)

// A quantity is a number of members, or a share of them in percent.
type quantity struct {
	n       int
	percent bool
}

// parseQuantity parses a positive count such as "3", or a percentage from "1%" to "100%".
func parseQuantity(text string) (q quantity, ok bool) {
	digits, percent := strings.CutSuffix(strings.TrimSpace(text), "%")
	n, err := strconv.ParseUint(strings.TrimSpace(digits), 10, 31)
	inRange := n > 0 && (!percent || n <= 100)
	return quantity{int(n), percent}, err == nil && inRange
}

func (q quantity) String() string {
	if q.percent {
		return strconv.Itoa(q.n) + "%"
	}
	return strconv.Itoa(q.n)
}

// Validate returns a refusal that describes the first invalid setting of r, or nil if r is valid.
func Validate(r tracking.Rollout) error {
	refuse := func(remedy, format string, args ...any) error {
		return &api.Refusal{Kind: api.Invalid, Reason: reasons.BadRequest, Message: fmt.Sprintf(format, args...), Remedy: remedy}
	}
	const badQuantity = "%s: %.40q is neither a number of members from 1 nor a whole share from 1%% to 100%%"

	if n := strings.Count(r.Waves, ",") + 1; n > maxSizes {
		return refuse("leave out the last ones: the last size repeats", "waves: %d sizes are more than %d", n, maxSizes)
	}
	// Waves is optional. If it is unset, the split yields one empty size, which is no error.
	for size := range strings.SplitSeq(r.Waves, ",") {
		if _, ok := parseQuantity(size); !ok && r.Waves != "" {
			return refuse("write them as in --waves 1,5%,25%", badQuantity, "waves", size)
		}
	}

	if _, ok := parseQuantity(r.MaxDown); !ok && r.MaxDown != "" {
		return refuse("write it as in --max-down 3 or --max-down 10%", badQuantity, "max-down", r.MaxDown)
	}

	if r.MaxFailures > MaxFailures {
		return refuse("give a smaller number", "max-failures: %d is more than %d", r.MaxFailures, MaxFailures)
	}
	return nil
}

// Resolve returns the effective settings of a run: r in canonical form, with unset fields taken from defaults. Both
// must be valid.
func Resolve(r, defaults tracking.Rollout) tracking.Rollout {
	return tracking.Rollout{
		Waves:       canonical(cmp.Or(r.Waves, defaults.Waves)),
		ByZone:      r.ByZone || defaults.ByZone,
		MaxDown:     canonical(cmp.Or(r.MaxDown, defaults.MaxDown)),
		MaxFailures: max(0, cmp.Or(r.MaxFailures, defaults.MaxFailures)),
		FetchByWave: r.FetchByWave || defaults.FetchByWave,
		Extra:       cmp.Or(r.Extra, defaults.Extra),
	}
}

// canonical returns a comma-separated list of counts and percentages without spaces or invalid entries.
func canonical(list string) string {
	var all []string
	for text := range strings.SplitSeq(list, ",") {
		if q, ok := parseQuantity(text); ok {
			all = append(all, q.String())
		}
	}
	return strings.Join(all, ",")
}

// Size returns the size of the wave with the given number, counted from 1, in a cluster with that many members. The
// last size repeats, percentages round up, and a size that cannot be parsed counts as 1.
func Size(r tracking.Rollout, number, members int) int {
	sizes := strings.Split(r.Waves, ",")
	index := min(max(number, 1), len(sizes)) - 1
	q, ok := parseQuantity(sizes[index])
	switch {
	case !ok:
		return 1
	case q.percent:
		return max(1, (members*q.n+99)/100)
	default:
		return q.n
	}
}

// MaxDown returns how many members may be out of service at once, or math.MaxInt if r sets no limit. Percentages round
// down to at least 1, and a limit that cannot be parsed counts as 1.
func MaxDown(r tracking.Rollout, members int) int {
	if r.MaxDown == "" {
		return math.MaxInt
	}

	q, ok := parseQuantity(r.MaxDown)
	switch {
	case !ok:
		return 1
	case q.percent:
		return max(1, members*q.n/100)
	default:
		return q.n
	}
}

// Flags returns r as command-line flags, without those listed in omit. It returns "" for the zero value.
func Flags(r tracking.Rollout, omit ...string) string {
	var words []string
	for _, o := range (&Options{Rollout: r}).Table() {
		flag := "--" + o.Flag
		if o.Values() == nil || slices.Contains(omit, flag) {
			continue
		}
		switch {
		case o.Bool != nil:
			words = append(words, flag)
		case o.Count != nil:
			words = append(words, flag, strconv.Itoa(max(0, *o.Count)))
		default:
			words = append(words, flag, canonical(o.Values()[0]))
		}
	}
	return strings.Join(words, " ")
}
