package restart

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
)

// systemd waits for the main process of a unit, at a stop for instance, and sees its
// death, only if that was its own child when it was told of it.

// nextParent returns the process that a successor is to be a child of: systemd where
// this one is its child, and tells it of the successor; else this one.
func nextParent() (pid int, other bool) {
	if runtime.GOOS == "linux" && gatherEvidence().parentIsSystemd(os.Getppid()) {
		return os.Getppid(), true
	}
	return os.Getpid(), false
}

// parentIsSystemd reports whether the parent is the systemd that listens on NOTIFY_SOCKET.
func (e evidence) parentIsSystemd(parent int) bool {
	return e.notify && e.unit != "" && (parent == 1 || e.parent == "systemd")
}

// checkNotifySocket returns an error if nobody can be told of the successor.
func checkNotifySocket() error {
	c, err := dialManager()
	if err != nil {
		return fmt.Errorf("systemd cannot be notified of the successor: %w; let the unit reach the socket that NOTIFY_SOCKET names", err)
	}
	return c.Close()
}

// reannounceMainPID has systemd look once more at its main process, this one, which was a child
// of the program before when it was told of it: so does a program of an earlier
// version. That one is ending. Two messages are needed, as one that names the process
// that is known changes nothing, and the second has to come from the process that the
// first has named.
func reannounceMainPID(oldPID int) {
	if startup.Getenv(notifySocket) == "" {
		return
	}
	for end := time.Now().Add(exitTimeout); os.Getppid() == oldPID; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			return
		}
	}
	e := gatherEvidence()
	if !e.parentIsSystemd(os.Getppid()) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), reannounceTimeout)
	defer cancel()
	if props, err := unitProperties(ctx, e); err == nil && props["MainPID"] != strconv.Itoa(os.Getpid()) {
		return
	}
	// Run by root systemd-notify speaks for its parent, the shell; by others for itself.
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c",
		`command -v systemd-notify && read _ && systemd-notify "MAINPID=$0"; exec systemd-notify "MAINPID=$0"`, strconv.Itoa(os.Getpid()))
	in, err := cmd.StdinPipe()
	if err != nil {
		return
	}
	out, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		return
	}
	defer cmd.Wait()
	defer in.Close()
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return // there is no systemd-notify
	}
	if notified, _ := sdNotify(fmt.Sprintf("MAINPID=%d", cmd.Process.Pid)); notified {
		fmt.Fprintln(in)
	}
}

// exitTimeout is ample for a process to end that has closed everything.
const exitTimeout = time.Second

// reannounceTimeout is ample for systemd to answer.
const reannounceTimeout = 10 * time.Second
