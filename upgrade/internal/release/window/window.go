// Package window implements maintenance windows: days of the week, a start, a length and a time zone.
//
// The length is elapsed time, so a daylight saving change never shrinks or removes a window. If the change skips the
// start, the window opens right after the gap. If the start occurs twice, the window opens the first time.
package window

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"time"
)

// A Window is a recurring period in which automatic updates may start. Use Parse to create one.
type Window struct {
	days   [7]bool       // by time.Weekday
	start  time.Duration // wall-clock time of day
	length time.Duration
	zone   *time.Location
}

const (
	day       = 24 * time.Hour
	maxLength = 7 * day
	example   = "write it as 'Sat,Sun 02:00-04:00 Europe/Berlin' or '02:00 2h'; days and zone are optional"
)

// Parse reads "[DAYS] HH:MM LENGTH [ZONE]". DAYS is a list such as Mon-Thu,Sat; every day if it is left out.
// ZONE is UTC if it is left out.
func Parse(text string) (Window, error) {
	w, err := parse(strings.Fields(strings.ReplaceAll(text, ", ", ",")))
	if err != nil {
		return Window{}, fmt.Errorf("the window %.80q: %w", text, err)
	}
	return w, nil
}

// parse builds a Window from the words of "[DAYS] HH:MM LENGTH [ZONE]".
func parse(words []string) (w Window, err error) {
	days := "daily"
	if len(words) > 0 && !strings.Contains(words[0], ":") {
		days = words[0]
		words = words[1:]
	}
	if len(words) < 2 || len(words) > 3 {
		return w, errors.New(example)
	}

	w.days, err = parseDays(days)
	if err != nil {
		return w, err
	}

	clock, err := time.Parse("15:04", words[0])
	if err != nil {
		return w, fmt.Errorf("%q is not a time from 00:00 to 23:59; %s", words[0], example)
	}
	w.start = time.Duration(clock.Hour())*time.Hour + time.Duration(clock.Minute())*time.Minute

	w.length, err = time.ParseDuration(words[1])
	if err != nil || w.length < time.Minute || w.length > maxLength {
		return w, fmt.Errorf("%q is not a duration from 1m to 168h; %s", words[1], example)
	}

	w.zone = time.UTC
	if len(words) == 3 {
		w.zone, err = parseZone(words[2])
	}
	return w, err
}

// parseZone returns the time zone with the given name, which must mean the same on every member.
func parseZone(name string) (*time.Location, error) {
	// Members may be in different zones, so Local would mean another window with each leader.
	base := path.Base(name)
	if strings.EqualFold(base, "Local") || strings.EqualFold(base, "localtime") {
		return nil, fmt.Errorf("the time zone %q can differ between members: use one such as Europe/Berlin", name)
	}

	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, fmt.Errorf("the time zone %q is not known here: use one such as Europe/Berlin; "+
			"a binary on a machine without zone files has to import time/tzdata", name)
	}
	return zone, nil
}

// parseDays parses "daily" or a list such as Mon-Thu,Sat into a set indexed by time.Weekday. A range may wrap around
// the end of the week.
func parseDays(list string) (days [7]bool, err error) {
	if strings.EqualFold(list, "daily") {
		list = "Sun-Sat"
	}
	for part := range strings.SplitSeq(list, ",") {
		first, last, isRange := strings.Cut(part, "-")
		if !isRange {
			last = first
		}
		from := weekday(first)
		to := weekday(last)
		if from < 0 || to < 0 {
			return days, fmt.Errorf("%q is not a day such as Sat, or a range such as Mon-Fri", part)
		}

		for d := from; d != to; d = (d + 1) % 7 {
			days[d] = true
		}
		days[to] = true
	}
	return days, nil
}

// weekday returns the time.Weekday number of a full or three-letter day name, or -1 if there is no such day.
func weekday(name string) int {
	for d := range 7 {
		if full := time.Weekday(d).String(); strings.EqualFold(name, full) || strings.EqualFold(name, full[:3]) {
			return d
		}
	}
	return -1
}

// Next returns now if the window is open, and otherwise the time at which it next opens.
func (w Window) Next(now time.Time) time.Time {
	y, m, d := now.In(w.zone).Date()
	today := time.Date(y, m, d, 0, 0, 0, 0, time.UTC)

	// Begin in the past, because a window that opened days ago may still be open.
	for date := today.Add(-maxLength - day); ; date = date.Add(day) {
		if !w.days[date.Weekday()] {
			continue
		}
		opens := w.instant(date.Add(w.start))
		if opens.After(now) {
			return opens
		}
		if now.Before(opens.Add(w.length)) {
			return now
		}
	}
}

// instant returns the first instant at which local time in the window's zone is at least clock, a wall-clock reading
// expressed as UTC. It does not use time.Date, whose result is unspecified for a time that is skipped or repeated.
func (w Window) instant(clock time.Time) time.Time {
	// Walk through the periods in which the zone's offset is constant, from well before clock.
	from := clock.Add(-2 * day).In(w.zone)
	for {
		_, offset := from.Zone()
		_, until := from.ZoneBounds()

		at := clock.Add(-time.Duration(offset) * time.Second)
		if at.Before(from) {
			return from.UTC() // the clock change that began this period has skipped that time
		}
		isLastPeriod := until.IsZero() || !until.After(from)
		if isLastPeriod || at.Before(until) {
			return at
		}
		from = until
	}
}
