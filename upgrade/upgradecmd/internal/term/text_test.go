package term

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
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
