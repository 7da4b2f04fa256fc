package main

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// Every member shows the panic of a release that has failed on one of them. The panic is in no file of the others, and
// so not in the record. An older library version shows it only if it can ask the failed member.
func TestEarlierOutput(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	const words = "it panics at once"
	ctx, d := t.Context(), newTestDemo(t)
	must := func(t *testing.T, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	next := filepath.Join(d.Dir, "release", "bin", runtime.GOOS, runtime.GOARCH, product)
	must(t, d.Build(ctx, d.Binary, module, "main.version="+demoOld))
	must(t, d.Build(ctx, next, module, "main.version="+demoNew, "main.spoilt=panics"))
	must(t, d.sign(ctx))
	must(t, d.start(ctx))
	must(t, d.awaitHealthy(ctx))
	screen, _ := d.runCommand(t, d.Binary, d.nodes[0], "--yes", d.Archive())
	if !bytes.Contains(screen, []byte(words)) {
		t.Errorf("the result does not show the panic:\n%s", screen)
	}
	status := func(t *testing.T, n *node) (s upgrade.Status, text []byte) {
		text, _ = d.runCommand(t, d.Binary, n, "status", "-o", "json")
		must(t, json.Unmarshal(text, &s))
		if s.Status != "failed" || s.ObservedBy != n.id {
			t.Fatalf("%s says %s", n.id, text)
		}
		return s, text
	}
	var other *node
	for _, n := range d.nodes {
		s, _ := status(t, n)
		for i, m := range s.Members {
			if failed := m.ID == *s.Run.FailedMember; strings.Contains(strings.Join(m.Output, "\n"), words) != failed {
				t.Errorf("%s tells of %s: %q", n.id, m.ID, m.Output)
			}
			if path, _ := filepath.EvalSymlinks(d.nodes[i].binary); m.ProgramPath != path {
				t.Errorf("%s says that the program of %s lies at %q", n.id, m.ID, m.ProgramPath)
			}
		}
		if n.id != *s.Run.FailedMember {
			other = n
		}
	}
	must(t, filepath.WalkDir(other.dir, func(path string, e fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(path)
		if slices.Contains([]string{"raft.db", product + ".log"}, e.Name()) && bytes.Contains(data, []byte(words)) {
			t.Errorf("%s has the panic", path)
		}
		return nil
	}))
	released := releasedBinary(t, committest.Oldest, demoOld)
	other.stop()
	must(t, os.Remove(other.binary))
	must(t, show.CopyFile(released, other.binary))
	must(t, other.start())
	must(t, other.awaitServing(ctx))
	if _, text := status(t, other); !bytes.Contains(text, []byte(words)) {
		t.Errorf("the released member does not show the panic: %s", text)
	}
}
