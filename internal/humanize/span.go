package humanize

import (
	"cmp"
	"strconv"
	"strings"
	"time"
)

// ParseSpan parses a duration of at most a year, such as 90m, 3d, 1d12h, 2w or 1y. A year has 365 days.
func ParseSpan(text string) (time.Duration, bool) {
	const day, maxDays = 24 * time.Hour, 365
	units := []struct {
		suffix string
		days   uint64
	}{{"y", 365}, {"w", 7}, {"d", 1}}

	// First take the units that time.ParseDuration does not know.
	rest := text
	var days uint64
	for _, unit := range units {
		count, after, found := strings.Cut(rest, unit.suffix)
		if !found {
			continue
		}
		n, err := strconv.ParseUint(count, 10, 16)
		days += n * unit.days
		if err != nil || days > maxDays {
			return 0, false
		}
		rest = after
	}

	remainder, err := time.ParseDuration(cmp.Or(rest, "0"))
	total := time.Duration(days)*day + remainder
	// The remainder is checked too, because the total may have overflowed.
	inRange := remainder >= 0 && max(remainder, total) <= maxDays*day
	return total, text != "" && err == nil && inRange
}
