package enginetest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Disk holds the files of one simulated member, which outlive its processes.
type Disk struct {
	Path  string // path of the binary
	Blobs *archivetest.Memory
}

// NewDisk installs version 1.0.0 in dir, which it creates if needed.
func NewDisk(dir string) (Disk, error) {
	// Simulated members allocate much and keep little. By default, the collector would take a third of their time.
	debug.SetGCPercent(400)

	d := Disk{Path: filepath.Join(dir, "kvd"), Blobs: &archivetest.Memory{}}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return d, err
	}
	return d, os.WriteFile(d.Path, []byte(Script("1.0.0")), 0o755)
}

// Beside returns the path of the file name in the binary's directory.
func (d Disk) Beside(name string) string { return filepath.Join(filepath.Dir(d.Path), name) }

// Version returns the version of the installed binary, or "" if that is missing, incomplete or not executable.
func (d Disk) Version() string { return versionAt(d.Path) }

// PreviousVersion is like Version, for the binary that is kept for a rollback.
func (d Disk) PreviousVersion() string { return versionAt(d.Beside(".kvd.previous")) }

func versionAt(path string) string {
	info, err := os.Stat(path)
	if err != nil || info.Mode()&0o111 == 0 {
		return ""
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	return versionOf(content)
}

// versionOf returns the version of a Script, which may have Ballast. It returns "" for anything else.
func versionOf(binary []byte) string {
	script := string(binary)
	if len(script) > ballastSize {
		script = strings.TrimPrefix(script, Ballast())
	}

	_, rest, _ := strings.Cut(script, `"version":"`)
	version, _, _ := strings.Cut(rest, `"`)
	if script != Script(version) {
		return ""
	}
	return version
}

// ErrRolledBack is the result of the simulated exec of the previous binary, where a real exec would not return.
var ErrRolledBack = errors.New("starts over as the previous binary")

// StartProcess calls Boot for a new process of the installed binary, which has exited once gone is closed. If that
// start rolls back, it returns ErrRolledBack. If the process rolls back later, it calls execPrevious, which ends it.
func (d Disk) StartProcess(gone <-chan struct{}, execPrevious func()) (*upgrade.Started, error) {
	var booted atomic.Bool
	defer booted.Store(true)
	return BootAt(d.Path, identity(d.Version()), guard.Process{
		Gone: gone,
		Start: func(string) error {
			if booted.Load() {
				execPrevious()
			}
			return ErrRolledBack
		},
	})
}

func identity(version string) upgrade.Identity {
	return upgrade.Identity{Product: "kvd", Version: version}
}

// Config returns the settings that all simulated processes have. The caller adds the backends and the trusted keys. The
// process restarts by calling restartProcess.
func (d Disk) Config(started *upgrade.Started, restartProcess func() error) upgrade.Config {
	return upgrade.Config{
		Started:  started,
		Archives: d.Blobs,
		Logger:   hclog.NewNullLogger(),
		Drain:    func(context.Context) (func(), error) { return func() {}, nil },
		Restart: restart.Method{
			Name:    "test",
			Check:   func(context.Context, string) error { return nil },
			Restart: func(context.Context, string) error { return restartProcess() },
		},
	}
}
