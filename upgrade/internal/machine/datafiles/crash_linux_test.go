package datafiles

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/testsupport/crashtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func in(dir, version string) *Set {
	return New(Config{Path: "kv", Version: version, Check: check, Logger: nopLogger{}}, dir)
}

// writeFiles writes files durably, each with its text, and then the file "ready".
func writeFiles(dir string, files ...string) (err error) {
	for files = append(files, "ready", "yes"); len(files) > 0; files = files[2:] {
		err = errors.Join(err, durable.WriteFile(filepath.Join(dir, files[0]), []byte(files[1]), 0o600))
	}
	return err
}

// afterPowerCuts calls f with each directory that a power cut may leave once all is ready.
func afterPowerCuts(t *testing.T, write func(dir string) error, f func(dir string, final bool)) {
	finals := 0
	for state := range crashtest.Trace(t, write).Crashes() {
		dir := t.TempDir()
		if _, err := state.Mount(dir); err != nil {
			t.Fatal(err)
		}
		if exists(filepath.Join(dir, "ready")) {
			f(dir, state.Final)
		}
		if state.Final {
			finals++
		}
		if t.Failed() {
			t.Fatalf("after a power cut that has left %v", state)
		}
	}
	if finals == 0 {
		t.Error("no state is final")
	}
}

// texts returns the contents of the database at path and of its logs.
func texts(path string) string {
	read := func(path string) string {
		b, _ := os.ReadFile(path)
		return string(b)
	}
	return read(path) + "|" + read(path+"-wal") + "|" + read(path+"-journal")
}

// The copy is on the disk, with both logs, before the new version opens the data.
func TestCopySurvivesPowerCuts(t *testing.T) {
	afterPowerCuts(t, func(dir string) error {
		return errors.Join(writeFiles(dir, "kv", "good", "kv-wal", "wal", "kv-journal", "journal"),
			in(dir, "2").Prepare(Start{UpgradedFrom: "1", Progress: func() {}}))
	}, func(dir string, final bool) {
		if path, found := in(dir, "2").CopyFor("1"); (found || final) && texts(path) != "good|wal|journal" {
			t.Errorf("the copy is %q", texts(path))
		}
	})
}

// The copy made by the old process is durable before the binary is replaced.
func TestLeftCopySurvivesPowerCuts(t *testing.T) {
	afterPowerCuts(t, func(dir string) error {
		err, d := writeFiles(dir, "kv", "good"), in(dir, "1")
		d.Confirmed()
		d.Reserve()
		d.LeaveCopy(t.Context())
		return err
	}, func(dir string, final bool) {
		if !final {
			return
		}
		hosttest.WriteFile(t, dir, "kv", "broken")
		err := in(dir, "2").Prepare(Start{UpgradedFrom: "1", Progress: func() {}})
		if got := texts(filepath.Join(dir, "kv.copy.1")); err != nil || got != "good||" {
			t.Errorf("the copy is %q: %v", got, err)
		}
	})
}

// A database and its logs are restored together.
func TestTakeBackSurvivesPowerCuts(t *testing.T) {
	afterPowerCuts(t, func(dir string) error {
		return errors.Join(writeFiles(dir, "kv", "bad", "kv-wal", "bad wal", "kv.copy.1", "good", "kv.copy.1-journal", "journal"),
			in(dir, "1").TakeBack())
	}, func(dir string, _ bool) {
		d := in(dir, "1")
		err := d.TakeBack()
		got, aside := texts(filepath.Join(dir, "kv")), d.Status("1").Aside
		if err != nil || got != "good||journal" || len(aside) != 1 || texts(aside[0].Path) != "bad|bad wal|" {
			t.Errorf("the data are %q, put aside is %v: %v", got, aside, err)
		}
	})
}

// The process that restores a copy is killed at each rename and removal. It restarts with its own data, and the copy is
// intact.
func TestRestoreSurvivesKills(t *testing.T) {
	tiertest.Slow(t)
	const variable = "LEADERLAST_RESTORE"
	if dir := os.Getenv(variable); dir != "" {
		runtime.LockOSThread() // strace counts for each thread
		if err := in(dir, "2").Restore(); err != nil {
			t.Fatal(err)
		}
		return
	}
	strace := hosttest.Tool(t, "strace")
	for _, calls := range []string{"?rename,renameat,?renameat2", "unlinkat"} {
		for n := 1; ; n++ {
			s := newSite(t, directory)
			s.must(s.migrated().PlanRestore("2", "1"))
			cmd := exec.Command(strace, "-f", "-o", os.DevNull, "-e", "trace="+calls,
				"-e", fmt.Sprintf("inject=%s:signal=KILL:when=%d", calls, n),
				os.Args[0], "-test.run", "^"+t.Name()+"$")
			cmd.Env = append(os.Environ(), variable+"="+filepath.Dir(s.Path))
			out, err := cmd.CombinedOutput()
			hosttest.Needs(t, !strings.Contains(string(out), "ptrace"), "the right to trace")
			s.start("2", Start{})
			if s.wantKept("bad b; copy.1: good a"); t.Failed() || err == nil && n < 3 {
				t.Fatalf("killed at %s number %d: %v: %s", calls, n, err, out)
			}
			if err == nil {
				break
			}
		}
	}
}

// The entries of a directory are synced in the background, but the copy gets its name only if each sync has succeeded.
func TestCopyOfDirectoryNeedsEverySync(t *testing.T) {
	const variable = "LEADERLAST_COPY"
	if dir := os.Getenv(variable); dir != "" {
		err := in(dir, "2").Prepare(Start{UpgradedFrom: "1", Progress: func() {}})
		if !errors.Is(err, ErrNoCopy) || !errors.Is(err, syscall.EIO) {
			t.Errorf("Prepare returns %v", err)
		}
		return
	}

	strace := hosttest.Tool(t, "strace")
	for _, failing := range []string{"", "a", "sub", "sub/b"} {
		dir := t.TempDir()
		hosttest.WriteFile(t, dir, "kv/a", "first")
		hosttest.WriteFile(t, dir, "kv/sub/b", "second")
		copied := filepath.Join(dir, "kv.copy.1")

		cmd := exec.Command(strace, "-f", "-o", os.DevNull, "-P", filepath.Join(copied+unfinishedSuffix, failing),
			"-e", "inject=fsync:error=EIO", os.Args[0], "-test.run", "^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), variable+"="+dir)
		out, err := cmd.CombinedOutput()
		hosttest.Needs(t, !strings.Contains(string(out), "ptrace"), "the right to trace")

		if err != nil {
			t.Errorf("after a failed sync of %q: %v\n%s", failing, err, out)
		}
		if exists(copied) || exists(copied+unfinishedSuffix) {
			t.Errorf("a copy remains after a failed sync of %q", failing)
		}
	}
}
