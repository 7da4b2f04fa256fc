package release

import (
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// parseExpiry parses a date (meaning the end of that day), a time, or a duration from now.
func parseExpiry(text string, now time.Time) (time.Time, error) {
	if day, err := time.Parse("2006-01-02", text); err == nil {
		return day.Add(24*time.Hour - time.Second), nil
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t.UTC(), nil
	}

	now = now.UTC().Truncate(time.Second)
	if at, ok := addCalendarSpan(now, text); ok {
		return at, nil
	}

	// Less than an hour is refused, because 6m is more likely to mean months than minutes.
	if d, ok := humanize.ParseSpan(text); ok && d >= time.Hour {
		return now.Add(d).Truncate(time.Second), nil
	}
	return time.Time{}, cli.Usagef("--expires %s is not a date (2027-02-01), a time (RFC 3339) or a duration of at "+
		"least an hour (12h, 90d, 2w, 1y)", term.Quote(text))
}

// addCalendarSpan returns now plus text, if that is a whole number of days, weeks or years, such as 90d, and the result
// is before the year 10000. Unlike other durations, these may exceed a year.
func addCalendarSpan(now time.Time, text string) (time.Time, bool) {
	for unit, days := range map[string]int{"d": 1, "w": 7, "y": 365} {
		number, hasUnit := strings.CutSuffix(text, unit)
		count, err := strconv.ParseUint(number, 10, 20) // at most 20 bits, so that the number of days cannot overflow
		if !hasUnit || err != nil || count == 0 {
			continue
		}
		if at := now.AddDate(0, 0, int(count)*days); at.Year() <= 9999 {
			return at, true
		}
	}
	return time.Time{}, false
}
