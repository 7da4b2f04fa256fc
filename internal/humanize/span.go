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
	rest := text
	days := uint64(0)
	for i, unit := range []string{"y", "w", "d"} {
		if count, after, found := strings.Cut(rest, unit); found {
			n, err := strconv.ParseUint(count, 10, 16)
			if rest, days = after, days+n*[]uint64{maxDays, 7, 1}[i]; err != nil || days > maxDays {
				return 0, false
			}
		}
	}
	d, err := time.ParseDuration(cmp.Or(rest, "0"))
	total := d + time.Duration(days)*day
	return total, text != "" && err == nil && d >= 0 && max(d, total) <= maxDays*day
}
