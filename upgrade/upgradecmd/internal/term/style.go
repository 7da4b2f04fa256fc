package term

import "time"

// ANSI color sequences. Color always accompanies a symbol or word, and uses only the basic colors of the terminal's
// theme.
const (
	SGRGreen  = "\x1b[32m" // done
	SGRRed    = "\x1b[31m" // failed
	SGRYellow = "\x1b[33m" // waiting, warnings
	SGRReset  = "\x1b[0m"
)

// A Style describes the display capabilities of a stream.
type Style struct {
	colour bool
	Plain  bool // use words instead of symbols and bars
}

// paint wraps s in the ANSI sequence sgr if color is enabled.
func (st Style) paint(sgr, s string) string {
	if !st.colour || s == "" {
		return s
	}
	return sgr + s + SGRReset
}

func (st Style) green(s string) string  { return st.paint(SGRGreen, s) }
func (st Style) Red(s string) string    { return st.paint(SGRRed, s) }
func (st Style) Yellow(s string) string { return st.paint(SGRYellow, s) }

// OK returns the symbol for success.
func (st Style) OK() string { return st.green("✓") }

// Failed returns the symbol for failure.
func (st Style) Failed() string { return st.Red("✗") }

// Step formats a completed step: the success symbol, the label word, and text.
func (st Style) Step(word, text string) string {
	if st.Plain {
		return word + ": " + text
	}
	if len(word) > 8 { // too long for the label column
		return st.OK() + " " + word + ": " + text
	}
	return st.OK() + " " + Pad(word, 9) + " " + text
}

// Sign prefixes text with the symbol for success or failure. Plain mode omits it, since the text states the outcome
// too.
func (st Style) Sign(good bool, text string) string {
	switch {
	case st.Plain:
		return text
	case good:
		return st.OK() + " " + text
	}
	return st.Failed() + " " + text
}

// A View holds all settings that affect rendering. The same data and View always produce the same text.
type View struct {
	Style
	Width, Height int
	Brief         bool      // there are too many members to show each
	Now           time.Time // the current time; the server's when its times are shown
	Loc           *time.Location
	Hint          func(words ...string) string // returns the full command line for a subcommand
}

// Clock formats t in the view's time zone, with the date unless it is today.
func (v View) Clock(t time.Time) string {
	t = t.In(v.Loc)
	now := v.Now.In(v.Loc)
	if t.YearDay() == now.YearDay() && t.Year() == now.Year() {
		return t.Format("15:04:05")
	}
	return t.Format("2006-01-02 15:04:05")
}
