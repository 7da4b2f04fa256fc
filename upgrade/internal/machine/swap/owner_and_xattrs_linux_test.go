package swap

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap/swaptest"
)

// joinGroup makes gid the only supplementary group of the calling goroutine.
func joinGroup(t *testing.T, gid uint32) {
	t.Helper()
	runtime.LockOSThread() // never unlocked, so the thread exits with the test
	if _, _, errno := syscall.RawSyscall(syscall.SYS_SETGROUPS, 1, uintptr(unsafe.Pointer(&gid)), 0); errno != 0 {
		t.Fatal(errno)
	}
}

// A filter costs the owner only if it forbids chown, and never costs the process its life.
func TestOwnerUnderASystemCallFilter(t *testing.T) {
	needsRoot(t)
	const user, group = 54321, 54322
	chown, another := []uint32{syscall.SYS_FCHOWN, syscall.SYS_FCHOWNAT}, []uint32{syscall.SYS_REBOOT}
	for name, c := range map[string]struct {
		privileged bool
		fatal      []uint32
		uid, gid   int // of the new binary
	}{
		"root, chown is allowed":     {true, another, user, group},
		"root, chown kills":          {true, chown, 0, 0},
		"a member, chown is allowed": {false, another, 0, group},
		"a member, chown kills":      {false, chown, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			in := install(t, swaptest.Release{"server": "v1"})
			path := filepath.Join(in.dir, "server")
			if err := os.Chown(path, user, group); err != nil {
				t.Fatal(err)
			}
			in.open(t, nil)
			if !c.privileged {
				joinGroup(t, group)
				hosttest.KeepCapabilities(t)
			}
			hosttest.KillOnCalls(t, c.fatal...)

			prepared := in.upgrade(t, swaptest.Release{"server": "v2"})
			now, err := durable.OS{}.Lstat(path)
			if err != nil || now.UID != c.uid || now.GID != c.gid {
				t.Errorf("the new binary belongs to %d:%d, want %d:%d (error: %v)", now.UID, now.GID, c.uid, c.gid, err)
			}
			noted := strings.Contains(strings.Join(prepared.Notes, " "), "belonged to")
			if lost := c.uid != user; noted != lost {
				t.Errorf("the notes are %q", prepared.Notes)
			}
		})
	}
}
