package term

import (
	"fmt"
	"slices"
	"strings"
)

// A Region is the live area of a terminal, below the last permanent line. It performs no I/O: its methods return the
// bytes to write, and its only state is what it drew last. The cursor rests at the start of the line below the region.
type Region struct {
	drawn []string // lines on the screen now
}

// Draw returns the output that replaces the region with lines, truncated to width columns and height lines. It returns
// "" if nothing would change.
func (r *Region) Draw(lines []string, width, height int) string {
	if height > 0 && len(lines) > height {
		lines = lines[:height]
	}
	next := make([]string, len(lines))
	for i, line := range lines {
		next[i] = Cut(line, width)
	}
	if slices.Equal(next, r.drawn) && r.rows(width) == len(next) {
		return ""
	}
	out := r.Clear(width)
	for _, line := range next {
		out += line + "\n"
	}
	r.drawn = next
	return out
}

// Clear returns the output that erases the region from a terminal that is now width columns wide. It allows for lines
// that wrapped when the terminal became narrower.
func (r *Region) Clear(width int) string {
	rows := r.rows(width)
	r.drawn = nil
	if rows == 0 {
		return ""
	}
	return fmt.Sprintf("\x1b[%dA\r\x1b[J", rows)
}

// rows returns how many terminal rows the region occupies at a width of cols.
func (r *Region) rows(cols int) int {
	n := 0
	for _, line := range r.drawn {
		n++
		if w := Width(line); cols > 0 && w > cols {
			n += (w - 1) / cols
		}
	}
	return n
}

// barCells is how long the bar of an upload is.
const barCells = 30

// Bar returns a progress bar for part out of whole.
func Bar(part, whole int64) string {
	n := 0
	if whole > 0 {
		n = int(min(max(part, 0), whole) * barCells / whole)
	}
	switch {
	case n >= barCells:
		return "[" + strings.Repeat("=", barCells) + "]"
	case n == 0:
		return "[>" + strings.Repeat("-", barCells-1) + "]"
	}
	return "[" + strings.Repeat("=", n-1) + ">" + strings.Repeat("-", barCells-n) + "]"
}
