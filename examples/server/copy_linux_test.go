package main

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// aside returns the data files that the log reports as set aside, if some are expected.
func (h *deployment) aside(log int, some bool) []string {
	h.t.Helper()
	if !some {
		return nil
	}
	line := h.await(log, "later writes are only in that file")
	_, rest, _ := strings.Cut(line, " file=")
	path, _, _ := strings.Cut(rest, " ")
	path = strings.Trim(path, `"`) // the log quotes some paths
	name, err := filepath.Rel(h.data, path)
	if err != nil || !strings.Contains(line, "since=") {
		h.t.Fatalf("%q: %v", line, err)
	}
	if _, err := os.Stat(path); err != nil {
		h.t.Errorf("what the log names: %v", err)
	}
	return []string{name}
}

// Writes acknowledged during a trial survive the rollback: in the data if the format is unchanged, and otherwise in the
// file that the log names.
func TestAcknowledged(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	type cell struct{ method, format string }
	matrix := tiertest.NewMatrix(t, "exec format 2")
	for _, c := range []cell{{"exec", "1"}, {"exec", "2"}, {"hand-over", "1"}, {"hand-over", "2"}} {
		method, format := c.method, c.format
		matrix.Run(method+" format "+format, func(t *testing.T) {
			t.Parallel()
			h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
			h.env = h.marked()
			h.args = []string{"--restart", method, "--start-limit", "1", "--confirm-timeout", "5m"}
			var s *supervisor
			if method == "exec" {
				h.args = append(h.args, "--supervised")
				s = h.supervise(0)
			} else {
				h.serve()
			}
			h.put("color", "blue")
			next := build{version: "1.1.0", fault: faults.NeverReady}
			if format != "1" {
				next.format = format
			}
			h.upload("system/upgrade/stage", packedAs(t, next, 2, h.key, nil)).ok(t, http.StatusCreated)
			log := h.logged()
			h.run()
			pid := h.pidIn(h.await(log, "serving:"))
			h.put("color", "red")
			if got := h.info().Version; got != "1.1.0" {
				t.Fatalf("%s serves", got)
			}
			why := `failed to take over: .*killed`
			if s != nil {
				s.signal(os.Kill)
				why = `1.1.0 exited 1 times within`
			} else {
				killed(t, pid)
			}
			h.failed(log, why)
			aside := h.aside(log, format != "1")
			if format == "1" {
				if got := h.get("color"); got != "red" || len(h.kept()) > 0 {
					t.Errorf("color is %q, and beside the data lie %v", got, h.kept())
				}
				return
			}
			if got := h.get("color"); got != "blue" || strings.Join(h.kept(), " ") != aside[0] {
				t.Errorf("color is %q, and beside the data lie %v", got, h.kept())
			}
			if err := check(filepath.Join(h.data, aside[0]), 2); err != nil {
				t.Errorf("what was set aside: %v", err)
			}
			if b, err := os.ReadFile(filepath.Join(h.data, aside[0])); err != nil || !strings.Contains(string(b), "red") {
				t.Errorf("what was set aside is %q: %v", b, err)
			}
			h.operate(upgradecmd.CodeOK, "unstage", "--yes")
			h.upgradeTo(build{version: "1.2.0"}, 3)
			if got := strings.Join(h.kept(), " "); got != aside[0]+" kv.log.copy.1.0.0" {
				t.Errorf("after the next upgrade there lie %s", got)
			}
			h.operate(upgradecmd.CodeOK, "commit", "--yes")
			h.until("what was set aside is gone", func() bool { return len(h.kept()) == 0 })
		})
	}
}

// Unreadable content is distinguished from I/O errors.
func TestCheck(t *testing.T) {
	const line = `{"key":"color","value":"blue"}` + "\n"
	for text, unreadable := range map[string]bool{
		"": false, line: false, line + `{"ke`: false, "spoilt\n": true, "spoilt": true, `{"format":2}` + "\n" + line: true,
	} {
		path := filepath.Join(t.TempDir(), "kv.log")
		write(t, path, text)
		if err := check(path, 1); errors.Is(err, datacopy.ErrUnreadable) != unreadable || (err != nil) != unreadable {
			t.Errorf("%q: %v", text, err)
		}
	}
	if err := check(t.TempDir(), 1); err == nil || errors.Is(err, datacopy.ErrUnreadable) {
		t.Errorf("a directory: %v", err)
	}
}

// A version that cannot read its data reports the path and a remedy.
func TestUnreadableDataMessage(t *testing.T) {
	for _, kept := range []string{"-", "{}\n"} {
		s := &server{dir: t.TempDir(), format: 1, log: hclog.NewNullLogger()}
		write(t, s.dataPath(), "spoilt\n")
		s.copies = s.newCopies()
		path, _ := s.copies.CopyFor(version)
		write(t, path, kept)
		_, err := openStore(s.dataPath(), 1)
		want := "put a backup in their place"
		if kept != "-" {
			want = "move it to " + s.dataPath()
		}
		if err = s.explainOpenError(err, false); !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), s.dir) {
			t.Errorf("with the copy %q it says %q", kept, err)
		}
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if text == "-" {
		return
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
