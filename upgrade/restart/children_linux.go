package restart

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/children"
)

// withPipes returns the children in list that share a pipe with this process, of which a restart closes our end.
func (s *Sockets) withPipes(list []children.Child) (piped []children.Child) {
	if len(list) == 0 {
		return nil
	}

	staysOpen := s.pipesStayingOpen()
	willClose := func(id fileID) bool {
		stays, isOurs := staysOpen[id]
		return isOurs && !stays
	}

	for _, c := range list {
		if slices.ContainsFunc(pipesOf(c.PID), willClose) {
			piped = append(piped, c)
		}
	}
	return piped
}

// pipesStayingOpen reports, for each pipe of this process, whether it stays open in a restart. A pipe may have several
// descriptors, and stays open if any of them lacks close-on-exec, as the server's own standard output does.
func (s *Sockets) pipesStayingOpen() map[fileID]bool {
	staysOpen := map[fileID]bool{}
	for _, fd := range s.unpassedFDs(unix.S_IFIFO) {
		id, _ := statOf(fd)
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		if err == nil {
			survivesExec := flags&unix.FD_CLOEXEC == 0
			staysOpen[id] = staysOpen[id] || survivesExec
		}
	}
	return staysOpen
}

// pipesOf returns the pipes that the process pid has open, or none if /proc hides them.
func pipesOf(pid int) (pipes []fileID) {
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	open, _ := os.ReadDir(dir)
	for _, entry := range open {
		var st unix.Stat_t
		target, _ := os.Readlink(dir + entry.Name())
		// Only look at pipes, since another file may be on a file system that hangs.
		if strings.HasPrefix(target, "pipe:") && unix.Stat(dir+entry.Name(), &st) == nil {
			pipes = append(pipes, fileID{uint64(st.Dev), uint64(st.Ino)})
		}
	}
	return pipes
}
