package guard

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// An announced closing must reach the watchdog at once, and any other with the next routine check.
func TestReportsClosedSockets(t *testing.T) {
	socketPair := func(t *testing.T) [2]int {
		fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		if err != nil {
			t.Fatal(err)
		}
		return fds
	}

	synctest.Test(t, func(t *testing.T) {
		lent := socketPair(t)
		var inodes []uint64
		for _, fd := range lent {
			var stat unix.Stat_t
			if err := unix.Fstat(fd, &stat); err != nil {
				t.Fatal(err)
			}
			inodes = append(inodes, stat.Ino)
		}

		ends := socketPair(t)
		defer unix.Close(ends[1])
		link := &Link{File: os.NewFile(uintptr(ends[0]), "link"), Ended: make(chan struct{})}
		defer link.File.Close()
		defer close(link.Ended)
		wantReport := func(want Message) {
			t.Helper()
			synctest.Wait()
			got := make([]byte, 2)
			if n, _ := unix.Read(ends[1], got); n != 1 || Message(got[0]) != want {
				t.Errorf("the watchdog has got %q, want %q", got[:max(n, 0)], want)
			}
		}

		closings := make(chan struct{}, 1)
		(&WatchdogConn{link: link}).FollowClosings(closings)
		go link.reportClosed(inodes)

		unix.Close(lent[1])
		wait.Signal(closings)
		wantReport(MsgClosed + 1)

		unix.Close(lent[0])
		time.Sleep(wait.Routine)
		wantReport(MsgClosed)
	})
}
