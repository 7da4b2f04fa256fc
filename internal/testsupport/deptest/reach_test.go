package deptest

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

// A standalone server links no raft package, and so needs none in its go.mod.
func TestNoRaft(t *testing.T) {
	files, err := Load(os.DirFS("../../.."))
	if err != nil {
		t.Fatal(err)
	}
	for _, pkg := range []string{
		"upgrade", "upgrade/restart", "upgrade/httpapi", "upgrade/httpserver", "upgrade/daemon", "upgrade/upgradecmd",
	} {
		ours, others := Reach(files, pkg)
		if len(others) == 0 {
			t.Errorf("%s reaches nothing: has it moved?", pkg)
		}
		for _, imported := range slices.Concat(ours, others) {
			if strings.Contains(imported, "raft") || within(imported, bbolt) {
				t.Errorf("%s reaches %s, by way of some of %q", pkg, imported, ours)
			}
		}
	}
}

func TestReach(t *testing.T) {
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	const m = Module + "/"
	files, err := Load(fstest.MapFS{
		"upgrade/x.go":          file(`package upgrade; import ("os"; "` + m + `cluster"; "` + hclog + `")`),
		"upgrade/x_test.go":     file(`package upgrade; import "` + goCmp + `/cmp"`),
		"cluster/x_windows.go":  file(`package cluster; import ("` + m + `cluster/over"; "` + m + `upgrade")`),
		"cluster/over/x.go":     file(`package over; import "` + raft + `"`),
		"cluster/another/x.go":  file(`package another; import "` + bbolt + `"`),
		"cluster/over/two/x.go": file(`package two; import "` + cobra + `"`),
	})
	if err != nil {
		t.Fatal(err)
	}
	ours, others := Reach(files, "upgrade")
	if diff := cmp.Diff([]string{"upgrade", "cluster", "cluster/over"}, ours); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{hclog, raft}, others); diff != "" {
		t.Error(diff)
	}
}
