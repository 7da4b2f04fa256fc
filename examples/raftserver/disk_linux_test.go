package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/termtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// If one member lacks free space for an archive, no member keeps it, and the database on the same disk still accepts
// writes. Once there is space, the same commands upgrade the cluster.
func TestFullDisk(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	hosttest.Needs(t, os.Geteuid() == 0, "root, to mount a small disk")
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d := newTestDemo(t)
	now := filepath.Join(d.Dir, "release", "bin", runtime.GOOS, runtime.GOARCH, product)
	must(d.Build(ctx, d.Binary, module, "main.version="+demoOld))
	must(d.Build(ctx, now, module, "main.version="+demoNew))
	must(d.sign(ctx))
	disk := filepath.Join(d.Dir, "m3", "data")
	must(os.MkdirAll(disk, 0o700))
	out, err := exec.Command("mount", "-t", "tmpfs", "-o", "mode=0700,size=256m", "raftkvd-test", disk).CombinedOutput()
	hosttest.Needs(t, err == nil, "to mount a tmpfs: "+string(out))
	t.Cleanup(func() { exec.Command("umount", "-l", disk).Run() })
	must(d.start(ctx))
	must(d.awaitHealthy(ctx))
	must(d.startLoad(ctx))
	defer d.load.abort()

	free := func() int64 {
		var s syscall.Statfs_t
		must(syscall.Statfs(disk, &s))
		return int64(s.Bavail) * s.Bsize
	}
	filler := filepath.Join(disk, "filler")
	must(os.WriteFile(filler, make([]byte, free()-16<<20), 0o600))
	check := show.Scene{Dir: d.Dir, Binary: d.Binary, Env: []string{"RAFTKVD_DATA=" + filepath.Join(d.nodes[0].dir, "data")}}
	screen, _ := termtest.Run(t, check.Prepare(ctx, "upgrade", "check", d.Archive()))
	runbook().Check(t, "disk", strings.ReplaceAll(screen, d.Dir, "/srv"), "m3  store-space", "  seen ")
	for _, n := range d.nodes {
		var failed *exec.ExitError
		_, err := d.runCommand(t, d.Binary, n, "stage", d.Archive())
		if !errors.As(err, &failed) || failed.ExitCode() == upgradecmd.CodeOK || !strings.Contains(string(failed.Stderr), "m3") || !strings.Contains(string(failed.Stderr), "free") {
			t.Fatalf("staged at %s: %v: %s", n.id, err, failed.Stderr)
		}
		if now := free(); now < 8<<20 {
			t.Errorf("staged at %s: %d bytes are free on m3", n.id, now)
		}
	}
	must(os.Remove(filler))
	for _, args := range [][]string{{"stage", d.Archive()}, {"start", "--watch"}} {
		if out, err := d.runCommand(t, d.Binary, d.nodes[0], args...); err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
	}
	for _, n := range d.nodes {
		if i, err := n.info(ctx, n.fresh); err != nil || i.Version != demoNew {
			t.Errorf("%s runs %s: %v", n.id, i.Version, err)
		}
	}
	d.lostNothing(t)
}
