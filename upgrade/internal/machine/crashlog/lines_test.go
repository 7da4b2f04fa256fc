package crashlog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func numbered(from, to int) (lines []string) {
	for i := from; i <= to; i++ {
		lines = append(lines, fmt.Sprint("line ", i))
	}
	return lines
}

func TestLines(t *testing.T) {
	many, long := strings.Join(numbered(1, 100), "\n"), strings.Repeat("x", maxLine)
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"nothing":          {" \n\r\n", nil},
		"the last":         {many + "\n", numbered(81, 100)},
		"a panic's head":   {"before\npanic: no\n\n" + many, append([]string{"panic: no"}, numbered(1, 19)...)},
		"a fatal error":    {"before\nfatal error: out of memory\n", []string{"fatal error: out of memory"}},
		"no panic":         {"before\nhttp: panic: x\n", []string{"before", "http: panic: x"}},
		"colours, a title": {"\x1b[1;31mred\x1b[0m \x1b]0;title\aend\r\n", []string{"red end"}},
		"what is hidden":   {"a\x1bb\rc\u202ed\xffe\u0085f\u2028g\tü", []string{"a\ufffdb\ufffdc\ufffdd\ufffde\ufffdf\ufffdg    ü"}},
		"a long line":      {strings.Repeat("ü", maxLine), []string{strings.Repeat("ü", (maxLine-3)/2) + "..."}},
		"long lines":       {"first\n" + strings.Repeat(long+"\n", 19), slices.Repeat([]string{long}, maxTotal/maxLine)},
		"the watchdog":     {"own\nupgrade: the process 7 that watched /opt/x (6): it died\n", []string{"own"}},
	} {
		if got := Lines([]byte(c.text)); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestCutUndoesSuffix(t *testing.T) {
	for _, want := range [][]string{nil, {`one "a"`, "two; last words b"}} {
		if rest, got := Cut("ends" + Suffix(want)); rest != "ends" || !slices.Equal(got, want) {
			t.Errorf("%q and %q, want %q", rest, got, want)
		}
	}
}
