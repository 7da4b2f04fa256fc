package window

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/internal/plaintext"
)

var (
	gap        = lazy.Regexp(`(?i)(\d) ([ap]m\b)|([\dm]) (-) `) // spaces within a time or a range of times
	twelveHour = lazy.Regexp(`^([1-9]|1[0-2]):\d\d$`)
	offset     = lazy.Regexp(`(?i)^(?:UTC|GMT)(?:([+-]\d\d?)(?::?00)?)?$`)
)

// Normalize rewrites common spellings, such as Mon..Fri, 2am, 02:00-04:00, 1d, utc and UTC+2, into the syntax of Parse,
// which older library versions also read. It leaves anything else for Parse to validate.
func Normalize(text string) string {
	words := strings.Fields(gap().ReplaceAllString(plaintext.Value(text), "$1$2$3$4"))
	for i, word := range words {
		from, to, isRange := strings.Cut(strings.ReplaceAll(word, "..", "-"), "-")
		start, isTime := parseClock(from)
		end, hasEnd := parseClock(strings.Replace(to, "24:00", "00:00", 1))
		length, isLength := humanize.ParseSpan(word)
		switch zone := offset().FindStringSubmatch(word); {
		case isTime && !isRange:
			words[i] = start.Format("15:04")
		case isTime && hasEnd && !ambiguous(from, to) && !ambiguous(to, from):
			// A range becomes a start and a length. It may cross midnight, and equal times mean 24 hours.
			words[i] = start.Format("15:04 ") + lengthText((end.Sub(start)+day-1)%day+1)
		case isLength && strings.ContainsAny(word, "dw"):
			words[i] = lengthText(length)
		case zone != nil:
			words[i] = "UTC"
			if hours, _ := strconv.Atoi(zone[1]); hours != 0 {
				words[i] = fmt.Sprintf("Etc/GMT%+d", -hours) // these zones have the opposite sign
			}
		default:
			words[i] = strings.ReplaceAll(word, "..", "-")
		}
	}
	return strings.Join(words, " ")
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
