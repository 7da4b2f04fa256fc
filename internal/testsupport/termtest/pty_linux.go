package termtest

import (
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

// Open makes a pseudo-terminal.
func Open(t testing.TB, w, h uint16) (master, slave *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	hosttest.Needs(t, err == nil, "a pseudo-terminal")
	t.Cleanup(func() { master.Close() })
	fd := int(master.Fd())
	if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	slave, err = os.OpenFile("/dev/pts/"+strconv.Itoa(n), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { slave.Close() })
	SetSize(t, master, w, h)
	return master, slave
}

// SetSize sets the columns and rows of a pseudo-terminal.
func SetSize(t testing.TB, master *os.File, w, h uint16) {
	t.Helper()
	if err := unix.IoctlSetWinsize(int(master.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: h, Col: w}); err != nil {
		t.Fatal(err)
	}
}

// Run runs cmd on a terminal as wide as the screens of the runbook, and answers its questions with y.
// It returns what the terminal shows in the end.
func Run(t testing.TB, cmd *exec.Cmd) (screen string, exitCode int) {
	t.Helper()
	const w, h = 110, 50
	master, slave := Open(t, w, h)
	defer master.Close()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = slave, slave, slave
	cmd.Env = append(cmd.Environ(), "TERM=xterm", "LC_ALL=C.UTF-8", "NO_COLOR=1", "ACCESSIBLE=", "CI=")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	const end = "\x00" // a server that cmd has started may keep the terminal open
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait()
		_, _ = io.WriteString(slave, end)
	}()
	s := NewScreen(t, w, h)
	shown, buf := "", make([]byte, 4096)
	for !strings.Contains(shown, end) {
		n, err := master.Read(buf)
		if err != nil {
			t.Fatal(err)
		}
		if shown += string(buf[:n]); strings.HasSuffix(shown, "[y/N] ") {
			_, _ = io.WriteString(master, "y\n")
		}
	}
	<-ended
	shown, _, _ = strings.Cut(shown, end)
	_, _ = io.WriteString(s, shown)
	return s.Text(), cmd.ProcessState.ExitCode()
}
