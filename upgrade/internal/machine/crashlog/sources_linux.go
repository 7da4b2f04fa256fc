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
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

const supported = true

// streams are the descriptors of mark.Files.
func streams() [2]int { return [2]int{unix.Stderr, unix.Stdout} }

func now() mark {
	m := mark{At: time.Now().UTC()}
	for i, fd := range streams() {
		m.Files[i] = extentOf(fd)
	}
	return m
}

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

// openOwn follows no link and waits for no pipe: a server may start as root in a directory of the user that it becomes.
func openOwn(path string, flag int) (*os.File, error) {
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() {
		return nil, os.ErrNotExist
	}
	return os.OpenFile(path, flag|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
}

// crashOutputFree reports whether this process has opened nothing that could be its crash output.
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
		if mode&unix.O_ACCMODE != unix.O_RDONLY && unix.Fstat(fd, &st) == nil && st.Mode&unix.S_IFMT != 0 {
			return false
		}
	}
	return err == nil
}

func catchCrash(path string) {
	if f, err := openOwn(path, os.O_WRONLY|os.O_APPEND); err == nil {
		_ = debug.SetCrashOutput(f, debug.CrashOptions{})
		f.Close()
	}
}

// linesBetween returns the lines between two marks: of standard error, or of standard output if that has none.
func linesBetween(ctx context.Context, from, to mark) []string {
	journal := false
	for i, fd := range streams() {
		text := fileBetween(fd, from.Files[i], to.Files[i])
		if !journal && isJournal(fd) {
			text, journal = journalBetween(ctx, from.At, to.At), true
		}
		if lines := Lines(text); lines != nil {
			return lines
		}
	}
	return nil
}

// fileBetween returns the end of what was appended to the file of fd. That is open for writing only, so it is opened anew.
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

// journalTimeout is the time for journalctl. The report of the failure waits for it.
const journalTimeout = 2 * time.Second

// journalBetween returns the end of what the unit of this process wrote in that time, if its user may read the journal.
func journalBetween(ctx context.Context, from, to time.Time) []byte {
	unit := sysinfo.SystemdUnit("")
	if unit == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	at := func(t time.Time) string { return fmt.Sprintf("@%d.%06d", t.Unix(), t.Nanosecond()/1000) }
	cmd := exec.CommandContext(ctx, "journalctl", "--no-pager", "--quiet", "--all", "--output=cat",
		"--since="+at(from), "--until="+at(to), "_SYSTEMD_UNIT="+unit, "_TRANSPORT=stdout")
	text := &subprocess.Tail{Max: MaxText}
	cmd.Env, cmd.Stdout, cmd.WaitDelay = []string{}, text, time.Second
	if _ = cmd.Run(); ctx.Err() != nil { // what has come so far is not the end
		return nil
	}
	return []byte(text.String())
}
