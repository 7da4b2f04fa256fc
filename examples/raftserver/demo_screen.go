package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"
)

// A screen displays the progress of a run. On a terminal it redraws a table in place. Otherwise it prints a member's
// line when its turn starts or ends, or when it becomes the leader.
type screen struct {
	out     io.Writer
	width   int // terminal width; 0 if out is not a terminal
	drawn   int // number of lines to erase before the next redraw
	printed map[string]row
}

func newScreen(out io.Writer) *screen {
	s := &screen{out: out, printed: map[string]row{}}
	if f, ok := out.(*os.File); ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb" {
		s.width = 80
		if w, _, err := term.GetSize(int(f.Fd())); err == nil && w > 20 {
			s.width = w
		}
	}
	fmt.Fprintln(out)
	return s
}

func (s *screen) show(p frame, now time.Time) {
	if s.width == 0 {
		for _, m := range p.members {
			old := s.printed[m.id]
			s.printed[m.id] = m
			if m.role == "leader" && old.role != "leader" && old.id != "" {
				fmt.Fprintf(s.out, "%s  %s is the new leader\n", now.Format("15:04:05.000"), m.id)
			}
			if m.sign != old.sign && m.sign != " " {
				m.waits = "" // the report gives the reason for a failure in full
				fmt.Fprintln(s.out, strings.TrimRight(now.Format("15:04:05.000")+"  "+m.line(), " "))
			}
		}
		return
	}
	lines := append([]string{p.head, "  MEMBER  VERSION  ROLE       STATE       FOR     WAITS FOR"}, p.lines()...)
	lines = append(lines, p.foot)
	var b strings.Builder
	if s.drawn > 0 {
		fmt.Fprintf(&b, "\x1b[%dA\r\x1b[J", s.drawn)
	}
	for _, line := range lines {
		b.WriteString(cut(line, s.width) + "\n")
	}
	s.drawn = len(lines)
	io.WriteString(s.out, b.String())
}

// printLine prints a permanent line above the progress table.
func (s *screen) printLine(line string) {
	if s.drawn > 0 {
		fmt.Fprintf(s.out, "\x1b[%dA\r\x1b[J", s.drawn)
		s.drawn = 0
	}
	fmt.Fprintln(s.out, line)
}

// close ends the display, and leaves the last table visible.
func (s *screen) close() { fmt.Fprintln(s.out) }

func (p frame) lines() (lines []string) {
	for _, m := range p.members {
		lines = append(lines, m.line())
	}
	return lines
}

func (r row) line() string {
	return fmt.Sprintf("%s %-6s  %-7s  %-9s  %-10s  %-6s  %s", r.sign, r.id, r.version, r.role, r.state, r.since, r.waits)
}

// cut shortens a line to a number of columns.
func cut(line string, width int) string {
	if utf8.RuneCountInString(line) <= width {
		return line
	}
	r := []rune(line)
	return string(r[:width-1]) + "…"
}
