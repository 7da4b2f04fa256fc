package termtest

import (
	"fmt"
	"testing"
)

func TestScreen(t *testing.T) {
	s := NewScreen(t, 10, 4)
	fmt.Fprint(s, "one\ntwo\n\x1b[1A\r\x1b[Jthree\n0123456789ab\n\x1b[32mok\x1b[0m\n")
	want := "one\nthree\n0123456789\nab\nok\n"
	if got := s.Text(); got != want {
		t.Errorf("screen shows\n%s\nwant\n%s", got, want)
	}
	s.Resize(4, 4)
	if got, want := s.Text(), "one\nthre\ne\n0123\n4567\n89\nab\nok\n"; got != want {
		t.Errorf("after a resize\n%s\nwant\n%s", got, want)
	}
}
