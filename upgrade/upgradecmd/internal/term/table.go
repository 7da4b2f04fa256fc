package term

import (
	"slices"
	"strings"
)

// A Table aligns rows in columns that are two spaces apart.
type Table struct {
	Min   []int        // minimum width of each column
	Right map[int]bool // right-aligned columns
	rows  [][]string
}

func (t *Table) Add(cells ...string) { t.rows = append(t.rows, cells) }

// Lines returns the aligned rows.
func (t *Table) Lines() []string {
	widths := t.columnWidths()

	lines := make([]string, 0, len(t.rows))
	for _, row := range t.rows {
		var line strings.Builder
		for column, cell := range row {
			if column > 0 {
				line.WriteString("  ")
			}
			padding := strings.Repeat(" ", widths[column]-Width(cell))
			if t.Right[column] {
				line.WriteString(padding + cell)
			} else {
				line.WriteString(cell + padding)
			}
		}
		lines = append(lines, strings.TrimRight(line.String(), " "))
	}
	return lines
}

// columnWidths returns the width of each column: that of its widest cell, but at least its minimum.
func (t *Table) columnWidths() []int {
	widths := slices.Clone(t.Min)
	for _, row := range t.rows {
		for column, cell := range row {
			if column == len(widths) {
				widths = append(widths, 0)
			}
			widths[column] = max(widths[column], Width(cell))
		}
	}
	return widths
}
