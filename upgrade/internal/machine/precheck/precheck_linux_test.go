package precheck

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

func prereqNeedsRoot(t *testing.T) {
	t.Helper()
	hosttest.Needs(t, os.Geteuid() == 0, "root")
}

func prereqNeedsTool(t *testing.T, name string) {
	t.Helper()
	_, err := exec.LookPath(name)
	hosttest.Needs(t, err == nil, name)
}

func prereqCommand(t *testing.T, name string, args ...string) {
	t.Helper()
	prereqNeedsTool(t, name)
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
}

// prereqFlag sets a file attribute for the duration of the test.
func prereqFlag(t *testing.T, flag, path string) {
	t.Helper()
	prereqNeedsRoot(t)
	prereqCommand(t, "chattr", "+"+flag, path)
	t.Cleanup(func() { exec.Command("chattr", "-"+flag, path).Run() })
}

// healthyMachineAt is like healthyMachine, with the binary in dir.
func healthyMachineAt(t *testing.T, dir string) Machine {
	t.Helper()
	p := healthyMachine(t)
	p.Program = prereqBinary(t, dir)
	p.Lock = nil
	return p
}

// A failing describes how to make a check fail, with a real fault where possible. fixed means that running the
// suggested command makes it pass again.
type failing struct {
	make  func(*testing.T) Machine
	seen  string // expected in Check.Seen
	fix   string // expected in the suggested command
	fixed bool
}

func failingPrereqs() map[string]failing {
	return map[string]failing{
		"binary-path": {seen: "points to", fix: "readlink -f", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			link := filepath.Join(t.TempDir(), "provd")
			if err := os.Symlink(p.Program.Path, link); err != nil {
				t.Fatal(err)
			}
			p.Program = prereqBinaryAt(t, link)
			return p
		}},
		"journal": {seen: "damaged", fix: "cat", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			if err := os.WriteFile(binfile.JournalPath(p.Program), []byte("{"), 0o600); err != nil {
				t.Fatal(err)
			}
			j, _ := journal.Load(p.Program)
			p.Journal = j.Broken
			return p
		}},
		"failed-before": {seen: "9.9.9 ended 3 times", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Failed = []journal.FailedBinary{{Program: p.Release.For(p.Platform)[p.Program.Base()].Digest, Version: "9.9.9", Why: "ended 3 times"}}
			return p
		}},
		Enabled: {seen: "no key", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Disabled = errors.New("no key")
			return p
		}},
		"archive-withdrawn": {seen: "loses data", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Withdrawn = func(string) string { return "loses data" }
			return p
		}},
		"binary-unchanged": {seen: "is now", fix: "mv -n", fixed: true, make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			if err := os.Rename(p.Program.Path, p.Program.Path+".old"); err != nil {
				t.Fatal(err)
			}
			return p
		}},
		"file-system": {seen: "noexec", fix: "remount,exec", fixed: true, make: func(t *testing.T) Machine {
			return healthyMachineAt(t, hosttest.Mount(t, "none", "tmpfs", unix.MS_NOEXEC, ""))
		}},
		"dir-writable": {seen: "immutable", fix: "chattr -i", fixed: true, make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			prereqFlag(t, "i", p.Program.Dir())
			return p
		}},
		"file-writable": {seen: "immutable", fix: "chattr -i", fixed: true, make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			prereqFlag(t, "i", p.Program.Path)
			return p
		}},
		"previous-kept": {seen: ".provd.upgrade", fix: "mv -n", fixed: true, make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			if err := os.Mkdir(p.Program.NextPath(), 0o755); err != nil {
				t.Fatal(err)
			}
			return p
		}},
		"capability-method": {seen: "taken", fix: "rm", fixed: true, make: func(t *testing.T) Machine {
			p := withCaps(t)
			if err := os.WriteFile(p.Program.NextPath(), nil, 0o755); err != nil {
				t.Fatal(err)
			}
			return p
		}},
		"no-new-privileges": {seen: "cap_net_bind_service", fix: "setcap -r", fixed: true, make: func(t *testing.T) Machine {
			return withCaps(t) // needs a process with the flag; see TestOrdinaryUserUnderNoNewPrivileges
		}},
		"dir-space": {seen: "free", fix: "df -h", make: func(t *testing.T) Machine {
			p := healthyMachineAt(t, hosttest.Mount(t, "none", "tmpfs", 0, "size=64k"))
			p.Release.Files[0].Size = 128 << 10
			return p
		}},
		"store-space": {seen: "free", fix: "df -h", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Store = hosttest.Mount(t, "none", "tmpfs", 0, "size=64k")
			p.Release.Unpacked = 128 << 10
			return p
		}},
		"data-copy": {seen: "the data take 41.0 kB", fix: "df -h", make: func(t *testing.T) Machine {
			p, disk := healthyMachine(t), hosttest.Mount(t, "none", "tmpfs", 0, "size=64k")
			hosttest.WriteFile(t, disk, "db", strings.Repeat("x", 40<<10))
			p.Data = datafiles.New(datafiles.Config{Path: "db"}, disk).Needs
			return p
		}},
		"data-hook": {seen: "/srv/app.db", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Unvouched = []string{"/srv/app.db"}
			return p
		}},
		"archive-platform": {seen: "no provd for plan9/arm", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Platform = archive.Platform{OS: "plan9", Arch: "arm"}
			return p
		}},
		"container": {seen: "overlay file system under", make: func(t *testing.T) Machine {
			lower, upper, work := t.TempDir(), t.TempDir(), t.TempDir()
			p := healthyMachineAt(t, hosttest.Mount(t, "overlay", "overlay", 0,
				"lowerdir="+lower+",upperdir="+upper+",workdir="+work))
			p.root = t.TempDir()
			hosttest.WriteFile(t, p.root, ".dockerenv", "")
			return p
		}},
		"binary-shared": {seen: "locked by another server", fix: "fuser", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			second, err := sysinfo.Hold(p.Program)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { second.Close() })
			return p
		}},
		"binary-in-package": {seen: "package provd", fix: "apt-mark hold provd", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.root = t.TempDir()
			info := filepath.Join(p.root, "var/lib/dpkg/info")
			if err := os.MkdirAll(info, 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(info, "provd.list"), []byte("/.\n"+p.Program.Path+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			return p
		}},
		"restart-method": {seen: "no restart method", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Method = restart.Method{}
			return p
		}},
		"restart-effects": {seen: "a child may run twice", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Method.Warnings = func(context.Context) []error { return []error{errors.New("a child may run twice")} }
			return p
		}},
		"next-start": {seen: "no such file", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Startable = func(context.Context) error { return errors.New("app.conf: no such file") }
			return p
		}},
		"restart-policy": {seen: "app.service has Restart=no", fix: "Restart=always", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Method.Policy = func(context.Context) error { return &supervisor.PolicyError{Unit: "app.service", Restart: "no"} }
			return p
		}},
		"server-ready": {seen: "no database", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Ready = func(context.Context) error { return errors.New("no database") }
			return p
		}},
		"archive-files": {seen: "bin/linux/amd64/provctl", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Release.Files = append(p.Release.Files, archive.File{Name: "bin/linux/amd64/provctl", Platform: p.Platform})
			return p
		}},
		"library-version": {seen: "older than 0.7.0", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Library = func() (string, bool) { return "", true }
			return p
		}},
		"next-upgrade": {seen: "it has a wrong key", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.DeadEnd = func(context.Context) string { return "has a wrong key" }
			return p
		}},
		"new-program-starts": {seen: "GLIBC", make: func(t *testing.T) Machine {
			p := healthyMachine(t)
			p.Probe = func(context.Context) error { return errors.New("version `GLIBC_2.99' not found") }
			return p
		}},
	}
}

func withCaps(t *testing.T) Machine {
	t.Helper()
	prereqNeedsRoot(t)
	p := healthyMachine(t)
	prereqCommand(t, "setcap", "cap_net_bind_service=ep", p.Program.Path)
	return p
}

// Each fault fails only its own check, with advice, and a suggested repair really works.
func TestEveryPrereqFails(t *testing.T) {
	all := failingPrereqs()
	for _, q := range (Machine{}).list() {
		if q.id == FailedStart { // a note, which always passes
			continue
		}
		t.Run(q.id, func(t *testing.T) {
			test, ok := all[q.id]
			if !ok {
				t.Fatal("no case makes it fail")
			}
			p := test.make(t)
			run := func() []api.Check { return p.Run(t.Context()) }
			if q.id == "no-new-privileges" {
				run = func() []api.Check {
					return runPrereqsElsewhere(t, prereqsElsewhere{Path: p.Program.Path, NoNewPrivs: true})
				}
			}
			checks := run()
			c := checkIn(t, checks, q.id)
			if c.Result != api.Fail || c.Title == q.title || !strings.HasSuffix(c.Title, ".") || c.Fix.Where != c.Member ||
				!strings.Contains(c.Seen, test.seen) {
				t.Errorf("%+v", c)
			}
			if !strings.HasSuffix(c.Fix.Text, ".") || !strings.Contains(c.Fix.Command, test.fix) || test.fix == "" && c.Fix.Command != "" && q.id != "restart-method" {
				t.Errorf("fix %+v", c.Fix)
			}
			for _, o := range checks {
				if o.ID != q.id && o.Result == api.Fail {
					t.Errorf("%s fails as well: %s", o.ID, o.Seen)
				}
			}
			if Refuse(checks) == nil == (q.severity == api.Blocker) {
				t.Errorf("severity %s, refused: %v", q.severity, Refuse(checks))
			}
			if test.fixed {
				prereqNeedsRoot(t)
				prereqNeedsTool(t, "sudo")
				if t.Failed() {
					return // never run an unexpected command, least of all as root
				}
				if out, err := exec.Command("sh", "-c", c.Fix.Command).CombinedOutput(); err != nil {
					t.Fatalf("%s: %v: %s", c.Fix.Command, err, out)
				}
				if c := checkIn(t, run(), q.id); c.Result != api.Pass {
					t.Errorf("after the fix: %+v", c)
				}
			}
		})
		delete(all, q.id)
	}
	for id := range all {
		t.Errorf("a case for %s, which is no prerequisite", id)
	}
}
