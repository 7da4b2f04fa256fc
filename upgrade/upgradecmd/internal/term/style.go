package term

import (
	"strings"
	"time"
)

// Colours are used for four things only, always beside a sign and a word, and in
// the eight basic shades that the theme of the terminal decides.
const (
	SGRGreen  = "\x1b[32m" // done
	SGRRed    = "\x1b[31m" // failed
	SGRYellow = "\x1b[33m" // waiting, warnings
	SGRReset  = "\x1b[0m"
)

// A Style says what a stream can show.
type Style struct {
	colour bool
	utf8   bool
	Plain  bool // words before signs, no bars
}

func (st Style) paint(sgr, s string) string {
	if !st.colour || s == "" {
		return s
	}
	return sgr + s + SGRReset
}

func (st Style) green(s string) string  { return st.paint(SGRGreen, s) }
func (st Style) Red(s string) string    { return st.paint(SGRRed, s) }
func (st Style) Yellow(s string) string { return st.paint(SGRYellow, s) }

// OK and Failed are the two signs, or the words for them.
func (st Style) OK() string {
	if st.utf8 {
		return st.green("✓")
	}
	return st.green("ok")
}

func (st Style) Failed() string {
	if st.utf8 {
		return st.Red("✗")
	}
	return st.Red("FAILED")
}

// Step is the line for a step that is over: its sign, word and text.
func (st Style) Step(word, text string) string {
	if st.Plain {
		return word + ": " + text
	}
	if len(word) > 8 { // a column of words cannot hold it
		return st.OK() + " " + word + ": " + text
	}
	return st.OK() + " " + Pad(word, 9) + " " + text
}

// Sign puts the sign of success or failure before a line. The word in it says
// the same, so in plain mode there is no sign.
func (st Style) Sign(good bool, text string) string {
	switch {
	case st.Plain:
		return text
	case good:
		return st.OK() + " " + text
	case !st.utf8:
		if rest, ok := strings.CutPrefix(text, "failed"); ok {
			return st.Failed() + rest // the sign is that word
		}
	}
	return st.Failed() + " " + text
}

// A View is everything that text depends on besides what it shows. With the same
// view the same text comes out.
type View struct {
	Style
	Width, Height int
	Brief         bool      // there are too many members to show each
	Now           time.Time // of the server where its times are shown
	Loc           *time.Location
	Hint          func(words ...string) string // the command to type, in full
}

// Clock writes a time of the server as people read it; with the day where it is
// not today.
func (v View) Clock(t time.Time) string {
	t, now := t.In(v.Loc), v.Now.In(v.Loc)
	if t.YearDay() == now.YearDay() && t.Year() == now.Year() {
		return t.Format("15:04:05")
	}
	return t.Format("2006-01-02 15:04:05")
}
