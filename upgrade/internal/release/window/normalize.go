package window

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/lazy"
)

var (
	gap        = lazy.Regexp(`(?i)(\d) ([ap]m\b)|([\dm]) (-) `) // spaces within a time or a range of times
	twelveHour = lazy.Regexp(`^([1-9]|1[0-2]):\d\d$`)
	offset     = lazy.Regexp(`(?i)^(?:UTC|GMT)(?:([+-]\d\d?)(?::?00)?)?$`)
)

// Normalize rewrites common spellings, such as Mon..Fri, 2am, 02:00-04:00, 1d, utc and UTC+2, into the syntax of Parse.
// It leaves anything else for Parse to validate.
func Normalize(text string) string {
	words := strings.Fields(gap().ReplaceAllString(text, "$1$2$3$4"))
	for i, word := range words {
		words[i] = normalizeWord(word)
	}
	return strings.Join(words, " ")
}

// normalizeWord rewrites one word of a window. A range of times becomes two words.
func normalizeWord(word string) string {
	dashed := strings.ReplaceAll(word, "..", "-") // a range of days or times may be written with two dots

	if times, ok := normalizeTimeOrRange(dashed); ok {
		return times
	}

	// A length in days or weeks.
	if length, isLength := humanize.ParseSpan(word); isLength && strings.ContainsAny(word, "dw") {
		return lengthText(length)
	}

	// UTC, perhaps with an offset.
	if zone := offset().FindStringSubmatch(word); zone != nil {
		hours, _ := strconv.Atoi(zone[1])
		if hours == 0 {
			return "UTC"
		}
		return fmt.Sprintf("Etc/GMT%+d", -hours) // these zones have the opposite sign
	}

	// Days, other lengths, zone names and invalid words get here. Parse validates them.
	return dashed
}

// normalizeTimeOrRange rewrites a time of day as "HH:MM", and a range such as 22:00-02:00 as "HH:MM LENGTH". ok is
// false for any other word, and for an ambiguous range.
func normalizeTimeOrRange(word string) (text string, ok bool) {
	from, to, isRange := strings.Cut(word, "-")
	start, isTime := parseClock(from)
	if !isTime {
		return "", false
	}
	if !isRange {
		return start.Format("15:04"), true
	}

	end, hasEnd := parseClock(strings.Replace(to, "24:00", "00:00", 1))
	if !hasEnd || ambiguous(from, to) || ambiguous(to, from) {
		return "", false
	}
	length := end.Sub(start)
	if length <= 0 {
		length += day // the range crosses midnight, and equal times mean 24 hours
	}
	return start.Format("15:04") + " " + lengthText(length), true
}

// ambiguous reports whether clock could be am or pm, because only the other end of its range has that suffix, as in
// 9:00-11:00pm.
func ambiguous(clock, other string) bool {
	return twelveHour().MatchString(clock) && strings.HasSuffix(strings.ToLower(other), "m")
}

func parseClock(text string) (time.Time, bool) {
	for _, layout := range []string{"15:04", "3pm", "3:04pm"} {
		if clock, err := time.Parse(layout, strings.ToLower(text)); err == nil {
			return clock, true
		}
	}
	return time.Time{}, false
}

// lengthText formats d without trailing zero units: 2h instead of 2h0m0s.
func lengthText(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
