package swap

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/testsupport/faultfs"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap/swaptest"
)

// running returns an installation that has a capability and was upgraded once.
func running(t testing.TB) *installation {
	in := install(t, v1)
	for _, name := range []string{"server", "tool"} {
		f, err := durable.OS{}.Open(filepath.Join(in.dir, name))
		if err != nil {
			t.Fatal(err)
		}
		err = f.SetXattr(fakeCaps, []byte("=ep"))
		f.Close()
		hosttest.Needs(t, !errors.Is(err, errors.ErrUnsupported), "a file system with extended attributes")
		if err != nil {
			t.Fatal(err)
		}
	}
	in.open(t, quick{})
	in.upgrade(t, v2)
	return in
}

// whole checks that each named file is a complete binary with its mode and capability, and returns their versions.
func (in *installation) whole(t testing.TB, when string, names ...string) string {
	t.Helper()
	var is []string
	for _, name := range names {
		path := filepath.Join(in.dir, name)
		f, err := durable.OS{}.Open(path)
		if err != nil {
			t.Errorf("%s: %v", when, err)
			continue
		}
		info, _ := f.Stat()
		attrs, _ := f.Xattrs()
		f.Close()
		content := in.read(t, name)
		version := ""
		for i, r := range []swaptest.Release{v1, v2, v3} {
			if content == r[strings.TrimSuffix(strings.TrimPrefix(name, "."), ".previous")] {
				version = fmt.Sprintf("v%d", i+1)
			}
		}
		if version == "" || info.Mode != 0o755 || string(attrs[fakeCaps]) != "=ep" {
			t.Errorf("%s: %s has %q, mode %v, capability %q", when, name, content, info.Mode, attrs[fakeCaps])
		}
		is = append(is, version)
	}
	return strings.Join(is, "/")
}

// recovered checks that a swap has left no files other than the previous binaries.
func (in *installation) recovered(t testing.TB, when string) {
	t.Helper()
	switch got := in.names(t); got {
	case ".server.previous .tool.previous " + installed, ".server.previous " + installed:
	default:
		t.Errorf("%s: left %s", when, got)
	}
}

// scenarios are the operations to interrupt. They start with v2 installed and v1 as the previous version.
var scenarios = []struct {
	name string
	run  func(t testing.TB, e *Executable) error
	ends string // versions of server/tool after success
}{
	{"upgrade", func(t testing.TB, e *Executable) error {
		if _, err := e.PrepareFiles(t.Context(), v3.Files(), v3.Open); err != nil {
			return err
		}
		return e.Commit(t.Context())
	}, "v3/v3"},
	{"prepare and discard", func(t testing.TB, e *Executable) error {
		if _, err := e.PrepareFiles(t.Context(), v3.Files(), v3.Open); err != nil {
			return err
		}
		return e.Discard(t.Context())
	}, "v2/v2"},
	{"prepare twice", func(t testing.TB, e *Executable) error {
		if _, err := e.PrepareFiles(t.Context(), v1.Files(), v1.Open); err != nil {
			return err
		}
		if _, err := e.PrepareFiles(t.Context(), v3.Files(), v3.Open); err != nil {
			return err
		}
		return e.Commit(t.Context())
	}, "v3/v3"},
	{"upgrade without the tool", func(t testing.TB, e *Executable) error {
		r := swaptest.Release{"server": v3["server"]}
		if _, err := e.PrepareFiles(t.Context(), r.Files(), r.Open); err != nil {
			return err
		}
		return e.Commit(t.Context())
	}, "v3/v2"},
	{"restore", func(t testing.TB, e *Executable) error { return e.Restore(t.Context()) }, "v1/v1"},
	{"roll back", rollBack, "v1/v1"},
	{"prepare back and discard", func(t testing.TB, e *Executable) error {
		if _, err := e.PrepareBack(t.Context()); err != nil {
			return err
		}
		return e.Discard(t.Context())
	}, "v2/v2"},
	{"upgrade in halves", func(t testing.TB, e *Executable) error {
		if _, err := e.PrepareFiles(t.Context(), v3.Files(), v3.Open); err != nil {
			return err
		}
		return inHalves(t, e)
	}, "v3/v3"},
	{"roll back in halves", func(t testing.TB, e *Executable) error {
		if _, err := e.PrepareBack(t.Context()); err != nil {
			return err
		}
		return inHalves(t, e)
	}, "v1/v1"},
}

// inHalves commits as a real upgrade does: the new process syncs the directory when it counts its start, and cleans up
// once it serves.
func inHalves(t testing.TB, e *Executable) error {
	half, err := Advance(e, t.Context())
	if err == nil {
		err = half.Replace(t.Context())
	}
	if err == nil {
		err = e.fs.SyncDir(e.Program.Dir())
	}
	if err != nil {
		return err
	}
	return e.Discard(t.Context())
}

func rollBack(t testing.TB, e *Executable) error {
	if _, err := e.PrepareBack(t.Context()); err != nil {
		return err
	}
	return e.Commit(t.Context())
}

// TestExecutableFaults injects each kind of error at every operation of every scenario, both once and persistently.
func TestExecutableFaults(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	for i, sc := range scenarios {
		t.Run(sc.name, func(t *testing.T) {
			t.Parallel()
			in := running(t)
			count := &faultfs.FS{Under: quick{}}
			if err := sc.run(t, in.open(t, count)); err != nil {
				t.Fatal(err)
			}
			if got := in.whole(t, "untouched", "server", "tool"); got != sc.ends {
				t.Fatalf("ends at %s", got)
			}
			total := count.Count()
			errnos := []syscall.Errno{syscall.EIO, syscall.ENOSPC, syscall.EACCES}
			if strings.HasSuffix(sc.name, "in halves") {
				errnos = errnos[:1] // each run waits until the clock of the file system has moved on
			}
			if !tiertest.Runs(t, tiertest.Proof) {
				errnos = errnos[i%len(errnos):][:1]
			}
			for _, errno := range errnos {
				for _, forever := range []bool{false, true} {
					for n := 1; n <= total; n++ {
						faulty(t, sc.name, sc.run, sc.ends, n, errno, forever)
					}
				}
			}
			t.Logf("%d operations", total)
		})
	}
}

func faulty(t *testing.T, name string, run func(testing.TB, *Executable) error, ends string, n int, errno syscall.Errno, forever bool) {
	in := running(t)
	var failed string
	fail := faultfs.FailAt(n, errno, forever)
	f := &faultfs.FS{Under: quick{}, Short: true}
	f.Before = func(o faultfs.Op) error {
		if o.N == n {
			failed = fmt.Sprintf("%v of %s (forever: %v)", errno, o, forever)
		}
		return fail(o)
	}
	err := run(t, in.open(t, f))
	if name == "restore" && errno == syscall.ENOSPC && strings.Contains(failed, ": link ") && !forever {
		// Without space for a hard link, the previous file itself is renamed.
		if got := in.whole(t, failed, "server", "tool"); err != nil || got != ends || in.exe.Sweep(t.Context()) != nil {
			t.Errorf("%s: %v, and %s", failed, err, got)
		}
		if got := in.names(t); strings.Contains(got, "upgrade") || got == ".server.previous .tool.previous "+installed {
			t.Errorf("%s: left %s", failed, got)
		}
		return
	}
	in.whole(t, failed, "server", "tool", ".server.previous")
	if err == nil {
		if got := in.whole(t, failed, "server", "tool"); got != ends {
			t.Errorf("%s: success, but %s", failed, got)
		}
	}
	recover := []func(*Executable) error{
		func(e *Executable) error { return e.Sweep(t.Context()) },
		func(e *Executable) error {
			if err := e.Commit(t.Context()); !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return nil
		},
		func(e *Executable) error { return e.Discard(t.Context()) },
	}
	for i, step := range recover {
		if err := step(in.open(t, quick{})); err != nil {
			t.Errorf("%s: recovery %d: %v", failed, i, err)
		}
	}
	in.recovered(t, failed)
	previous := ".tool.previous"
	if in.read(t, "server") == v3["server"] && ends == "v3/v2" {
		previous = "tool" // it was not replaced, so it has no previous file
	}
	got := in.whole(t, failed, "server", "tool", ".server.previous", previous)
	switch got {
	case "v2/v2/v1/v1", "v3/v2/v2/v2", "v3/v3/v2/v2", "v1/v1/v1/v1", "v1/v2/v1/v1", "v2/v1/v1/v1":
	case "v1/v1/v2/v2": // the second Prepare failed before it touched the first
	default:
		t.Errorf("%s: ended as %s", failed, got)
	}
	// The caller repeats an interrupted Restore.
	if got == "v2/v1/v1/v1" || got == "v1/v2/v1/v1" {
		if name != "restore" {
			t.Errorf("%s: ended mixed, as %s", failed, got)
		}
	}
	committed := "v3/v3" // the result if recovery commits instead of discarding
	if name == "prepare back and discard" {
		committed = "v1/v1"
	}
	// A rollback never loses either binary.
	if strings.HasPrefix(name, "roll back") && got != "v2/v2/v1/v1" && got != "v1/v1/v2/v2" {
		t.Errorf("%s: ended as %s", failed, got)
	}
	if strings.HasPrefix(name, "roll back") && got == "v1/v1/v2/v2" {
		return
	}
	// A retry succeeds.
	if err := run(t, in.open(t, quick{})); err != nil {
		t.Errorf("%s: again: %v", failed, err)
	}
	if got := in.whole(t, failed, "server", "tool"); got != ends && !(ends == "v2/v2" && got == committed) {
		t.Errorf("%s: again: %s", failed, got)
	}
}

// TestExecutableCrashes cuts the power at every point of every scenario, and recovers from each possible disk state.
func TestExecutableCrashes(t *testing.T) {
	tiertest.Slow(t)
	for _, sc := range scenarios {
		t.Run(sc.name, func(t *testing.T) {
			in := running(t)
			log, err := faultfs.NewLog(in.dir)
			if err != nil {
				t.Fatal(err)
			}
			if err := sc.run(t, in.open(t, &faultfs.FS{Under: quick{}, Log: log})); err != nil {
				t.Fatal(err)
			}
			n := 0
			for state := range log.Crashes() {
				n++
				crashed(t, sc.name, sc.ends, state)
				if t.Failed() {
					t.Logf("state:\n%s", state)
					break
				}
			}
			t.Logf("%d states", n)
		})
	}
}

func crashed(t *testing.T, name, ends string, state faultfs.State) {
	for _, first := range []string{"commit", "discard", "sweep", "restore"} {
		in := &installation{dir: hosttest.FastDir(t)}
		log, err := state.Mount(in.dir)
		if err != nil {
			t.Fatal(err)
		}
		in.whole(t, "after the power cut", "server", "tool", ".server.previous")
		e := in.open(t, &faultfs.FS{Under: quick{}, Log: log})
		switch first {
		case "commit":
			if err = e.Commit(t.Context()); errors.Is(err, fs.ErrNotExist) {
				err = nil
			}
		case "discard":
			err = e.Discard(t.Context())
		case "restore":
			err = e.Restore(t.Context())
		}
		if err != nil {
			t.Errorf("%s: %v", first, err)
		}
		if err := e.Sweep(t.Context()); err != nil {
			t.Errorf("%s: sweep: %v", first, err)
		}
		if first == "sweep" {
			if err := e.Discard(t.Context()); err != nil {
				t.Errorf("discard: %v", err)
			}
		}
		in.recovered(t, first)
		got := in.whole(t, first, "server", "tool")
		switch {
		case got != "v1/v1" && got != "v2/v2" && got != ends && name != "restore" && got != "v3/v3":
			t.Errorf("%s: mixed, %s", first, got)
		case strings.HasPrefix(name, "roll back") && first != "restore" && in.whole(t, first, ".server.previous", ".tool.previous") == got:
			t.Errorf("%s: one of the two programs is lost, both are %s", first, got)
		case first == "restore" && (got == "v3/v3" || got == "v3/v2"):
			t.Errorf("restored to what was to be left: %s", got)
		case state.Final && first != "restore" && got != ends:
			t.Errorf("%s: success was reported, but %s", first, got)
		}
		os.RemoveAll(in.dir)
	}
}
