package term

import "strings"

// A Table aligns rows in columns that are two spaces apart.
type Table struct {
	Min   []int        // minimum width of each column
	Right map[int]bool // right-aligned columns
	rows  [][]string
}

func (t *Table) Add(cells ...string) { t.rows = append(t.rows, cells) }

// Lines returns the aligned rows.
func (t *Table) Lines() []string {
	var widths []int
	for _, row := range t.rows {
		for i, cell := range row {
			if i == len(widths) {
				n := 0
				if i < len(t.Min) {
					n = t.Min[i]
				}
				widths = append(widths, n)
			}
			widths[i] = max(widths[i], Width(cell))
		}
	}
	lines := make([]string, 0, len(t.rows))
	for _, row := range t.rows {
		var b strings.Builder
		for i, cell := range row {
			if i > 0 {
				b.WriteString("  ")
			}
			fill := strings.Repeat(" ", widths[i]-Width(cell))
			if t.Right[i] {
				b.WriteString(fill + cell)
			} else {
				b.WriteString(cell + fill)
			}
		}
		lines = append(lines, strings.TrimRight(b.String(), " "))
	}
	return lines
}
