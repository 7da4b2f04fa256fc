package crashlog

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/subprocess"
	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

const supported = true

// streams returns the descriptors of standard error and output, in the order of mark.Files.
func streams() [2]int { return [2]int{unix.Stderr, unix.Stdout} }

// now returns the current position in the log: the time and the sizes of standard error and output.
func now() mark {
	m := mark{At: time.Now().UTC()}
	for i, fd := range streams() {
		m.Files[i] = extentOf(fd)
	}
	return m
}

// extentOf returns the identity and size of the file open as fd, or zero if it is not a regular file. For a log file,
// the size marks where later output begins.
func extentOf(fd int) extent {
	var st unix.Stat_t
	if unix.Fstat(fd, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return extent{}
	}
	return extent{Device: uint64(st.Dev), Inode: st.Ino, Size: st.Size}
}

func (e extent) sameFile(other extent) bool {
	return e.Inode != 0 && e.Inode == other.Inode && e.Device == other.Device
}

// openOwn opens a regular file without following a symbolic link or blocking on a FIFO. This matters because a server
// may start as root in a directory owned by the user that it later becomes.
func openOwn(path string, flag int) (*os.File, error) {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return nil, os.ErrNotExist
	}
	return os.OpenFile(path, flag|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
}

// crashOutputFree reports whether debug.SetCrashOutput is certainly unused, because the process has no writable
// close-on-exec descriptor. Only then may the library set the crash output without overriding the application's.
func crashOutputFree() bool {
	open, err := os.ReadDir("/proc/self/fd")
	for _, entry := range open {
		fd, _ := strconv.Atoi(entry.Name())
		flags, fdErr := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		if fdErr != nil || flags&unix.FD_CLOEXEC == 0 {
			continue
		}
		// The runtime's epoll and eventfd have no file type.
		var st unix.Stat_t
		mode, _ := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		writable := mode&unix.O_ACCMODE != unix.O_RDONLY
		if writable && unix.Fstat(fd, &st) == nil && st.Mode&unix.S_IFMT != 0 {
			return false
		}
	}
	return err == nil
}

// catchCrash makes the Go runtime append crash reports to the file at path.
func catchCrash(path string) {
	if f, err := openOwn(path, os.O_WRONLY|os.O_APPEND); err == nil {
		_ = debug.SetCrashOutput(f, debug.CrashOptions{})
		f.Close()
	}
}

// linesBetween returns the lines logged to standard error between two marks or, if there are none, those logged to
// standard output.
func linesBetween(ctx context.Context, from, to mark) []string {
	journal := false
	for i, fd := range streams() {
		text := fileBetween(fd, from.Files[i], to.Files[i])
		if !journal && isJournal(fd) {
			unit := supervisor.Unit{Name: sysinfo.SystemdUnit("")}
			text = journalBetween(ctx, unit, from.At, to.At)
			journal = true
		}
		if lines := Lines(text); lines != nil {
			return lines
		}
	}
	return nil
}

// fileBetween returns the last MaxText bytes appended to the file fd between from and to. It reopens the file, since fd
// is write-only.
func fileBetween(fd int, from, to extent) []byte {
	if !to.sameFile(extentOf(fd)) {
		return nil
	}
	if !to.sameFile(from) || to.Size < from.Size { // it was rotated
		from.Size = 0
	}
	f, err := os.Open("/proc/self/fd/" + strconv.Itoa(fd))
	if err != nil {
		return nil
	}
	defer f.Close()
	start := max(from.Size, to.Size-MaxText)
	text, _ := io.ReadAll(io.NewSectionReader(f, start, to.Size-start))
	return text
}

// isJournal reports whether fd leads to the journal of systemd: see JOURNAL_STREAM in systemd.exec(5).
func isJournal(fd int) bool {
	var st unix.Stat_t
	return unix.Fstat(fd, &st) == nil && startup.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", st.Dev, st.Ino)
}

// journalTimeout limits journalctl, which delays the report of the failure.
const journalTimeout = 2 * time.Second

// journalBetween returns the tail of the output that unit sent to the systemd journal between from and to. The result
// is empty if the user may not read that journal.
func journalBetween(ctx context.Context, unit supervisor.Unit, from, to time.Time) []byte {
	if unit.Name == "" {
		return nil
	}
	field := "_SYSTEMD_UNIT="
	if unit.User {
		field = "_SYSTEMD_USER_UNIT="
	}

	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	at := func(t time.Time) string { return fmt.Sprintf("@%d.%06d", t.Unix(), t.Nanosecond()/1000) }
	cmd := exec.CommandContext(ctx, "journalctl", "--no-pager", "--quiet", "--all", "--output=cat",
		"--since="+at(from), "--until="+at(to), field+unit.Name, "_TRANSPORT=stdout")
	text := &subprocess.Tail{Max: MaxText}
	cmd.Env = []string{}
	cmd.Stdout = text
	cmd.WaitDelay = time.Second

	_ = cmd.Run()
	if ctx.Err() != nil { // partial output would lack the last lines
		return nil
	}
	return []byte(text.String())
}
