package restart

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each reason why an exec cannot work has its own remedy.
func TestExecErrorsHaveRemedies(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	gone := filepath.Join(t.TempDir(), "my server")
	fix := func(s *Sockets) (text, command string) {
		t.Helper()
		var f interface{ Fix() (text, command string) }
		if err := s.checkExec(t.Context(), self); !errors.As(err, &f) {
			t.Fatalf("%v", err)
		}
		return f.Fix()
	}
	s := &Sockets{}
	s.start.Dir = gone
	if text, command := fix(s); !strings.Contains(text, "directory") || command != "mkdir -p '"+gone+"'" {
		t.Errorf("%s %s", text, command)
	}
}
