package termtest

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

// A Screen emulates the terminal features that the commands use: printable characters, CR, LF, cursor up, erase to the
// end, and colours. It fails the test on any other byte. Lines that scroll off the top are kept. LF implies CR, which a
// real terminal's line discipline would add.
type Screen struct {
	t testing.TB

	mu    sync.Mutex
	w, h  int
	lines [][]rune // including the scrollback
	row   int
	col   int
	esc   string
	Codes map[string]int

	written []byte
}

// NewScreen returns an empty screen of w columns and h rows.
func NewScreen(t testing.TB, w, h int) *Screen {
	return &Screen{t: t, w: w, h: h, lines: [][]rune{nil}, Codes: map[string]int{}}
}

func (s *Screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.written = append(s.written, p...)
	for _, r := range string(p) {
		s.put(r)
	}
	return len(p), nil
}

// put processes one character of output, which may be part of an escape sequence.
func (s *Screen) put(r rune) {
	if s.esc != "" {
		s.esc += string(r)
		if s.esc != "\x1b[" && (r < '0' || r > '9') && r != ';' {
			s.escape(s.esc)
			s.esc = ""
		}
		return
	}
	switch {
	case r == '\x1b':
		s.esc = "\x1b"
	case r == '\n':
		s.col = 0
		s.down()
	case r == '\r':
		s.col = 0
	case r < ' ' || r == 0x7f:
		s.t.Errorf("screen: control character %q", r)
	default:
		if s.col == s.w {
			s.col = 0
			s.down()
		}
		line := s.lines[s.row]
		for len(line) <= s.col {
			line = append(line, ' ')
		}
		line[s.col] = r
		s.lines[s.row] = line
		s.col++
	}
}

func (s *Screen) down() {
	s.row++
	if s.row == len(s.lines) {
		s.lines = append(s.lines, nil)
	}
}

// top returns the index of the first line that has not scrolled off the screen.
func (s *Screen) top() int { return max(0, len(s.lines)-s.h) }

// escape applies a complete escape sequence, and fails the test if it is not supported.
func (s *Screen) escape(code string) {
	s.Codes[code]++
	var n int
	switch last := code[len(code)-1]; {
	case last == 'A':
		if _, err := fmt.Sscanf(code, "\x1b[%dA", &n); err != nil {
			s.t.Errorf("screen: %q", code)
		}
		if s.row-n < s.top() {
			s.t.Errorf("screen: cursor up %d from row %d leaves the screen, whose top is %d", n, s.row, s.top())
		}
		s.row = max(s.row-n, s.top())
	case code == "\x1b[J":
		s.lines[s.row] = s.lines[s.row][:min(s.col, len(s.lines[s.row]))]
		s.lines = s.lines[:s.row+1]
	case last == 'm': // colours are accepted, but not rendered
	default:
		s.t.Errorf("screen: escape %q", code)
	}
}

// Resize changes the size of the screen and rewraps long lines, as terminals with a scrollback do.
func (s *Screen) Resize(w, h int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var lines [][]rune
	row := 0
	for i, line := range s.lines {
		if i == s.row {
			row = len(lines)
		}
		for len(line) > w {
			lines = append(lines, line[:w])
			line = line[w:]
		}
		lines = append(lines, line)
	}
	s.w, s.h, s.lines, s.row = w, h, lines, row
}

// Written returns the raw output, including escape sequences and text that was since overwritten.
func (s *Screen) Written() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.written)
}

// Size returns the number of columns and rows.
func (s *Screen) Size() (int, int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.w, s.h
}

// Count returns how often the escape sequence code was written.
func (s *Screen) Count(code string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Codes[code]
}

// Text returns the rendered text, including the scrollback.
func (s *Screen) Text() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var b strings.Builder
	for _, line := range s.lines {
		b.WriteString(strings.TrimRight(string(line), " ") + "\n")
	}
	return strings.TrimRight(b.String(), "\n") + "\n"
}
