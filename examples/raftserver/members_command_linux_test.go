package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// Members can be listed, removed and added again from the command line, also from another machine with a token and the
// CA certificate.
func TestMembersCommand(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	d := newTestDemo(t)
	writeRelease(t, d.Binary, 0, faults.None)
	run := func(data string, args ...string) (string, error) {
		s := show.Scene{Dir: d.Dir, Binary: d.Binary, Env: []string{"RAFTKVD_DATA=" + data}}
		out, err := s.Prepare(t.Context(), args...).CombinedOutput()
		return string(out), err
	}
	if out, err := run("", "upgrade", "keygen", "--no-password", "--out", filepath.Join(d.Dir, "release")); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if err := d.start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := d.awaitHealthy(t.Context()); err != nil {
		t.Fatal(err)
	}
	m1, m3 := d.nodes[0], d.nodes[2]
	data := filepath.Join(m1.dir, "data")
	list := func(want ...string) {
		t.Helper()
		out, err := run(data, "members")
		for _, text := range want {
			if err != nil || !strings.Contains(out, text) {
				t.Errorf("%v, and %q is not in\n%s", err, text, out)
			}
		}
	}
	list("m1 ", "m2 ", "m3 ", m3.peer, m3.url)
	if out, err := run(data, "members", "remove", "m3"); err == nil || !strings.Contains(out, "m3 answers: stop it first") {
		t.Errorf("removes one that answers: %v\n%s", err, out)
	}
	if out, err := run(data, "members", "remove", "m9"); err == nil || !strings.Contains(out, "the members are: m1 m2 m3") {
		t.Errorf("removes nobody: %v\n%s", err, out)
	}
	m3.stop()
	for missed := regexp.MustCompile(`(?m)^m3 .*no answer`); ; {
		if out, err := run(data, "members"); err == nil && missed.MatchString(out) {
			break
		}
		if err := wait.For(t.Context(), 50e6); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := run(data, "members", "remove", "m3"); err != nil || strings.Contains(out, "m3 ") {
		t.Errorf("%v\n%s", err, out)
	}
	token, err := run(data, "token")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(d.Dir, "token")
	if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
		t.Fatal(err)
	}
	remote := []string{"--endpoint", m1.url, "--token-file", file, "--ca-file", filepath.Join(data, "server.crt")}
	if out, err := run(t.TempDir(), append([]string{"members", "add", "m3"}, remote...)...); err != nil || !strings.Contains(out, "m3 ") {
		t.Errorf("from another machine: %v\n%s", err, out)
	}

	// The status is critical, and so fails, because m3 is down.
	if out, err := run(t.TempDir(), append([]string{"upgrade", "status"}, remote...)...); !strings.Contains(out, "status=none") {
		t.Errorf("from another machine: %v\n%s", err, out)
	}
}
