package term

import (
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/leaderlast/leaderlast/internal/plaintext"
)

// A Table aligns rows in columns that are two spaces apart.
type Table struct {
	Min     []int // minimum width of each column
	rows    [][]string
	columns int
}

// Add appends a row. Its cells may have colors, but no tabs or line ends.
func (t *Table) Add(cells ...string) {
	t.rows = append(t.rows, cells)
	t.columns = max(t.columns, len(cells))
}

// Lines returns the aligned rows.
func (t *Table) Lines() []string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, row := range t.rows {
		cells := make([]string, t.columns) // a shorter row would end the alignment of the other columns
		for i, cell := range row {
			cells[i] = plaintext.StripEscapes(cell) // tabwriter would count them as text
			if i < len(t.Min) {
				cells[i] = Pad(cells[i], t.Min[i])
			}
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	_ = w.Flush() // writing to a strings.Builder cannot fail

	lines := strings.Split(text.String(), "\n")
	for i, row := range t.rows {
		lines[i] = withColours(lines[i], row)
	}
	return lines[:len(t.rows)]
}

// withColours puts the colors of cells back into line, which shows those cells without them. It drops the padding
// at the end.
func withColours(line string, cells []string) string {
	var done strings.Builder
	for _, cell := range cells {
		padding, rest, _ := strings.Cut(line, plaintext.StripEscapes(cell))
		done.WriteString(padding + cell)
		line = rest
	}
	return strings.TrimRight(done.String(), " ")
}
