package term

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/testsupport/termtest"
)

func TestTexts(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{SizeText(0), "0 bytes"},
		{SizeText(999), "999 bytes"},
		{SizeText(1000), "1.0 kB"},
		{SizeText(999_949), "999.9 kB"},
		{SizeText(999_960), "1.0 MB"},
		{SizeText(41_200_000), "41.2 MB"},
		{SizeText(3 << 40), "3.3 TB"},
		{SizeOf(19_800_000, 41_200_000), "19.8 of 41.2 MB"},
		{SizeOf(500, 41_200_000), "0.0 of 41.2 MB"},
		{SizeOf(12, 900), "12 of 900 bytes"},
		{SpanText(-time.Second), "0s"},
		{SpanText(59*time.Second + 400*time.Millisecond), "59s"},
		{SpanText(59*time.Second + 600*time.Millisecond), "1m"},
		{SpanText(242 * time.Second), "4m2s"},
		{SpanText(61 * time.Minute), "1h1m"},
		{SpanText(49 * time.Hour), "49h"},
		{ShortRun("01JD7Q8Y7K3F"), "7K3F"},
		{ShortRun("6H2A"), "6H2A"},
		{ShortDigest("sha256:73cb38aaaaaaaa9ac0", 6, 4), "73cb38..9ac0"},
		{ShortDigest("sha256:73cb", 6, 4), "73cb"},
		{Cut("0123456789", 8), "01234..."},
		{Cut("0123456789", 10), "0123456789"},
		{Cut("\x1b[31m0123456789\x1b[0m", 8), "\x1b[31m01234...\x1b[0m"},
		{Cut("\x1b[31m01234567\x1b[0m", 8), "\x1b[31m01234567\x1b[0m"},
		{Bar(0, 100), "[>-----------------------------]"},
		{Bar(50, 100), "[==============>---------------]"},
		{Bar(100, 100), "[==============================]"},
		{Bar(200, 100), "[==============================]"},
		{Bar(1, 0), "[>-----------------------------]"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

func TestWrap(t *testing.T) {
	for _, c := range []struct {
		text string
		n    int
		want []string
	}{
		{"", 20, []string{"do"}},
		{"one two three four", 20, []string{"do one two three", "   four"}},
		{"one   two", 20, []string{"do one   two"}},
		{"one   two", 11, []string{"do one", "   two"}},
		{"averyveryverylongword two", 10, []string{"do averyveryverylongword", "   two"}},
		{"exact is", 11, []string{"do exact is"}},
	} {
		if diff := cmp.Diff(c.want, Wrap("do ", "   ", c.text, c.n)); diff != "" {
			t.Errorf("%q at %d (-want +got):\n%s", c.text, c.n, diff)
		}
	}
}

// The region erases exactly what it drew, even after the terminal became narrower.
func TestRegion(t *testing.T) {
	s := termtest.NewScreen(t, 20, 10)
	var r Region
	draw := func(lines ...string) {
		w, h := s.Size()
		s.Write([]byte(r.Draw(lines, w, h-2)))
	}
	s.Write([]byte("stays\n"))
	draw("one", "two")
	if got := r.Draw([]string{"one", "two"}, 20, 8); got != "" {
		t.Errorf("the same again writes %q", got)
	}
	draw("three")
	if got := s.Text(); got != "stays\nthree\n" {
		t.Errorf("after a redraw:\n%s", got)
	}
	draw("a line of more than twenty columns", "b")
	if got := s.Text(); got != "stays\na line of more th...\nb\n" {
		t.Errorf("a long line:\n%s", got)
	}
	s.Resize(8, 10)
	draw("c")
	if got := s.Text(); got != "stays\nc\n" {
		t.Errorf("after a resize:\n%s", got)
	}
	draw(strings.Fields("0 1 2 3 4 5 6 7 8 9 10 11 12")...)
	if got := strings.Count(s.Text(), "\n"); got != 9 {
		t.Errorf("%d rows, want 8 of the region and one above:\n%s", got, s.Text())
	}
	s.Write([]byte(r.Clear(8)))
	if got := s.Text(); got != "stays\n" {
		t.Errorf("after the end:\n%s", got)
	}
}

// Neither colors nor short rows disturb the alignment of a table.
func TestTableWithColours(t *testing.T) {
	red := Style{colour: true}.Red
	table := Table{Min: []int{2}}
	table.Add("", "MEMBER", "STATE", "REASON")
	table.Add("", "m2")
	table.Add(red("✗"), "m1", red("m1 failed"), "")

	want := []string{
		"    MEMBER  STATE      REASON",
		"    m2",
		red("✗") + "   m1      " + red("m1 failed"),
	}
	if diff := cmp.Diff(want, table.Lines()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
