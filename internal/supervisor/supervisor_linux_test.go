package supervisor

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/subprocess"
)

// variable makes the test binary print its supervisor.
const variable = "SUPERVISOR_TEST_OF"

func TestMain(m *testing.M) {
	if os.Getenv(variable) != "" {
		name, _, first := Of(os.Getpid())
		fmt.Println(name, first)
		return
	}
	os.Exit(m.Run())
}

// A supervisor is detected behind a script that waits for the server, and behind an init process. A script that no
// supervisor has started does not count.
func TestOf(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ parents, want string }{
		{"runsv", "runsv false"},
		{"supervisord sh", "supervisord false"},
		{"s6-supervise tini bash", "s6-supervise false"},
		{"server", "server false"},
		{"server sh", "sh false"},
	} {
		t.Run(tt.parents, func(t *testing.T) {
			dir, line := t.TempDir(), self
			parents := strings.Fields(tt.parents)
			for _, name := range slices.Backward(parents) { // each is a waiting script with that name
				path := filepath.Join(dir, name)
				if err := os.WriteFile(path, []byte("#!/bin/sh\n"+line+"\nexit 0\n"), 0o755); err != nil {
					t.Fatal(err)
				}
				line = path
			}
			cmd := exec.Command(line)
			cmd.Env = append(os.Environ(), variable+"=yes")
			subprocess.OwnSession(cmd) // no terminal
			out, err := cmd.Output()
			if got := strings.TrimSpace(string(out)); got != tt.want {
				t.Errorf("%s, %v; want %s", got, err, tt.want)
			}
		})
	}
}

func TestParseKinfo(t *testing.T) {
	for arch, at := range map[string]struct{ pid, comm int }{"amd64": {0x48, 0x1bf}, "386": {0x28, 0x16f}, "arm": {0x28, 0x17f}} {
		b := make([]byte, 768)
		if _, err := binary.Encode(b[at.pid:], binary.NativeEndian, []int32{50, 1, 40, 0, 30, 0, 0, -1}); err != nil {
			t.Fatal(err)
		}
		copy(b[at.comm:], "daemon")
		if got, want := parseKinfo(b, arch), (process{Daemon, 1, 40, 30, false}); got != want {
			t.Errorf("%s: %+v, want %+v", arch, got, want)
		}
		if got := parseKinfo(b[:at.comm], arch); got != (process{}) {
			t.Errorf("%s, cut short: %+v", arch, got)
		}
	}
}
