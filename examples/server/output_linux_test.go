package main

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// logTo makes the server append its log to a file, which the test follows.
func (h *deployment) logTo(path string) {
	h.t.Helper()
	out, in, err := os.Pipe()
	if err == nil {
		defer in.Close()
		err = os.WriteFile(path, nil, 0o600)
	}
	tail := exec.CommandContext(h.t.Context(), "tail", "-n", "+1", "-s", "0.05", "-f", path)
	tail.Stdout = in
	if err == nil {
		err = tail.Start()
	}
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { _ = tail.Wait() })
	go h.read(out)
	// Keep the pipe open, or the harness would assume that the server has exited.
	h.with = []string{"sh", "-c", `exec "$@" 0>&1 >>"$0" 2>&1`, path}
}

// wantOutput checks that the captured output in s contains words and nothing from the old binary, and that words appear
// nowhere else in s.
func wantOutput(t testing.TB, s upgrade.Status, words string) {
	t.Helper()
	got := strings.Join(s.Members[0].Output, "\n")
	if !strings.Contains(got, words) || strings.Contains(got, "that watched") || strings.Contains(got, "rolled back to this one") ||
		strings.Contains(got, "monitors the new binary") {
		t.Errorf("the output is %q, want %q from the failed program alone", got, words)
	}
	s.Members = append([]upgrade.StatusMember{}, s.Members...)
	s.Members[0].Output = nil
	if rest, _ := json.Marshal(s); strings.Contains(string(rest), words) {
		t.Errorf("%q is elsewhere in the status: %s", words, rest)
	}
}

// The first status that shows a failed run includes the output of the failed binary, whichever process rolled it back.
func TestOutput(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	const panicked = "panic: this version was spoilt"
	matrix := tiertest.NewMatrix(t, "panic", "next start")
	for name, c := range map[string]struct {
		way        faults.Kind
		args       []string
		pipe       bool // the log is a pipe rather than a file
		supervised bool
		command    bool // an operator types put-back
		want       string
	}{
		"watchdog":   {way: faults.ExitsAtOnce, want: "way=ends-at-once"},
		"panic":      {way: faults.Panics, pipe: true, want: panicked},
		"next start": {way: faults.Panics, pipe: true, supervised: true, args: []string{"--supervised"}, want: panicked},
		"guard":      {way: faults.Hangs, args: []string{"--confirm-timeout", "10s"}, want: "way=hangs"},
		"command":    {way: faults.Hangs, command: true, want: "way=hangs"},
		"hand-over":  {way: faults.ExitsAtOnce, args: []string{"--restart", "hand-over"}, want: "way=ends-at-once"},
	} {
		matrix.Run(name, func(t *testing.T) {
			t.Parallel()
			h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
			h.env, h.args = unsupervised(h.marked()), append([]string{"--confirm-timeout", "5m"}, c.args...)
			if !c.pipe {
				h.logTo(filepath.Join(t.TempDir(), "log"))
			}
			if c.supervised {
				h.supervise(0)
			} else {
				h.serve()
			}
			log, trace := h.begin(c.way), h.beside(".kvd.output")
			if c.command {
				h.await(log, c.want)
				if info, err := os.Stat(trace); err != nil || info.Mode() != 0o600 {
					t.Errorf("the file for a panic: %v, %v", info, err)
				}
				if out, err := exec.Command(h.binary, "upgrade", "put-back", "--yes").CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
			}
			wantOutput(t, h.failed(log, "1.1.0"), c.want)
			if _, err := os.Stat(trace); err == nil {
				t.Errorf("%s is left", trace)
			}
			screen := exec.Command(h.binary, "upgrade", "status")
			screen.Env = []string{"KVD_DATA=" + h.data}
			if out, _ := screen.CombinedOutput(); !strings.Contains(string(out), c.want) {
				t.Errorf("the command status does not show %q:\n%s", c.want, out)
			}
			h.do(http.MethodDelete, "system/upgrade/stage", nil)
			if s, err := h.client().Status(t.Context()); err != nil || s.Members[0].Output != nil {
				t.Errorf("after unstage: %v, %q", err, s.Members[0].Output)
			}
		})
	}
}

// checkOutput checks that a server with access to the systemd journal finds the output of a failed binary there.
func (u *installedUnit) checkOutput(counter uint64) {
	u.t.Helper()
	u.set("SupplementaryGroups=systemd-journal")
	u.m.Must("systemctl restart " + u.unit)
	u.serving("1.1.0")
	u.run(packedAs(u.t, build{version: "1.1.0", fault: faults.ExitsAtOnce}, counter, u.key, nil))
	s, err := u.client().Status(u.t.Context())
	if err != nil {
		u.t.Fatal(err)
	}
	wantOutput(u.t, s, "way=ends-at-once")
}
