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

// systemd notices the exit of a unit's main process, and waits for it at a stop, only if the process was systemd's own
// child when MAINPID= named it.

// nextParent returns the PID that will be the parent of a hand-over's new process. That is systemd, with other set to
// true, if it is this process's parent and accepts notifications. Otherwise it is this process. systemd notices the
// exit of a main process only if that is its own child.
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

// checkNotifySocket returns an error if systemd's NOTIFY_SOCKET is unreachable.
func checkNotifySocket() error {
	c, err := dialManager()
	if err != nil {
		return fmt.Errorf("systemd cannot be notified of the successor: %w; let the unit reach the socket that NOTIFY_SOCKET names", err)
	}
	return c.Close()
}

// reannounceMainPID makes systemd recognize this process as its own child once the parent, oldPID, has exited. This is
// needed after a hand-over from older library versions, which start the successor as their own child.
//
// systemd ignores a MAINPID= message that names the current main process. So this process names a helper shell as the
// main process, and the helper then names this process again.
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
	// As root, systemd-notify sends on behalf of its parent, the shell. Otherwise it sends with its own PID.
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

// exitTimeout limits the wait for a process to exit after it has closed its descriptors.
const exitTimeout = time.Second

// reannounceTimeout limits the exchange with systemd in reannounceMainPID.
const reannounceTimeout = 10 * time.Second
