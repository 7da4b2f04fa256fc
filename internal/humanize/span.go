package humanize

import (
	"cmp"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

// Span formats d as an operator would type it, such as 1m30s, 2h or 3d.
func Span(d time.Duration) string {
	if d >= day && d%day == 0 {
		return strconv.Itoa(int(d/day)) + "d"
	}
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}

// ParseSpan parses a duration of at most a year, such as 90m, 3d, 1d12h, 2w or 1y. A year has 365 days.
func ParseSpan(text string) (time.Duration, bool) {
	days, rest, ok := cutDays(text)
	if !ok {
		return 0, false
	}

	remainder, err := time.ParseDuration(cmp.Or(rest, "0"))
	total := time.Duration(days)*day + remainder
	// The remainder is checked too, because the total may have overflowed.
	inRange := remainder >= 0 && max(remainder, total) <= maxSpanDays*day
	return total, text != "" && err == nil && inRange
}

// maxSpanDays is the longest span that ParseSpan accepts.
const maxSpanDays = 365

// cutDays parses the leading years, weeks and days of text, which time.ParseDuration does not know. It returns their
// sum in days, and the remaining text. ok is false if a count is invalid, or the sum exceeds maxSpanDays.
func cutDays(text string) (days uint64, rest string, ok bool) {
	units := []struct {
		suffix string
		days   uint64
	}{{"y", 365}, {"w", 7}, {"d", 1}}

	rest = text
	for _, unit := range units {
		count, after, found := strings.Cut(rest, unit.suffix)
		if !found {
			continue
		}
		n, err := strconv.ParseUint(count, 10, 16)
		days += n * unit.days
		if err != nil || days > maxSpanDays {
			return 0, "", false
		}
		rest = after
	}
	return days, rest, true
}
