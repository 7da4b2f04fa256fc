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
	isSystemd := parent == 1 || e.parent == "systemd"
	return e.notify && e.unit != "" && isSystemd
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
// needed after a hand-over in which the old process had to start the successor as its own child.
func reannounceMainPID(oldPID int) {
	if startup.Getenv(notifySocket) == "" {
		return // no systemd listens for notifications
	}

	if !awaitNewParent(oldPID) {
		return // the old process has not exited in time
	}

	found := gatherEvidence()
	if !found.parentIsSystemd(os.Getppid()) {
		return // something other than systemd has adopted this process
	}

	ctx, cancel := context.WithTimeout(context.Background(), reannounceTimeout)
	defer cancel()

	// This process must not displace another main process. If MainPID cannot be read, it announces itself anyway.
	props, err := unitProperties(ctx, found)
	if err == nil && props["MainPID"] != strconv.Itoa(os.Getpid()) {
		return
	}
	announceThroughHelper(ctx)
}

// awaitNewParent waits until process oldPID is no longer the parent of this one. It returns false after exitTimeout.
func awaitNewParent(oldPID int) bool {
	deadline := time.Now().Add(exitTimeout)
	for os.Getppid() == oldPID {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(time.Millisecond)
	}
	return true
}

// mainPIDHelper returns the command of a shell that names this process as systemd's main process. The shell prints a
// line if systemd-notify exists, and then waits for a line on its input before it sends anything.
//
// systemd must see the shell's PID as the sender, so the script calls systemd-notify twice. As root, systemd-notify
// sends on behalf of its parent, which is the shell in the first call. Otherwise it sends with its own PID, which is
// the shell's in the second call, after exec.
func mainPIDHelper(ctx context.Context) *exec.Cmd {
	const script = `command -v systemd-notify && read _ && systemd-notify "MAINPID=$0"; ` +
		`exec systemd-notify "MAINPID=$0"`
	return exec.CommandContext(ctx, "/bin/sh", "-c", script, strconv.Itoa(os.Getpid())) // the PID becomes $0
}

// announceThroughHelper sends systemd a MAINPID= message for this process. systemd ignores one that names the current
// main process. So this process names a helper shell as the main process, and the helper then names this process again.
func announceThroughHelper(ctx context.Context) {
	helper := mainPIDHelper(ctx)
	stdin, err := helper.StdinPipe()
	if err != nil {
		return
	}
	stdout, err := helper.StdoutPipe()
	if err != nil {
		return
	}

	if err := helper.Start(); err != nil {
		return
	}
	defer helper.Wait()
	defer stdin.Close()

	// The helper prints a line if it finds the program systemd-notify, without which it cannot name this process.
	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		return
	}
	if notified, _ := sdNotify(fmt.Sprintf("MAINPID=%d", helper.Process.Pid)); notified {
		fmt.Fprintln(stdin) // let the helper continue
	}
}

// exitTimeout limits the wait for a process to exit after it has closed its descriptors.
const exitTimeout = time.Second

// reannounceTimeout limits the exchange with systemd in reannounceMainPID.
const reannounceTimeout = 10 * time.Second
