package restart

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/linger"
)

// socketWarnings returns a warning if this process listens on sockets that were opened without the library. The new
// process of a hand-over can neither inherit nor bind them.
func (s *Sockets) socketWarnings() []error {
	var names []string
	for _, fd := range s.unpassedFDs(unix.S_IFSOCK) {
		f := inheritedFile{handoffFile: handoffFile{FD: fd}}
		f.inspect()
		_, unconnected := unix.Getpeername(fd)
		bound := f.network != "" && f.addr != "" && f.addr != "@"
		if bound && (f.Kind == kindListener || f.Kind == kindPacket && unconnected != nil && !isEphemeralAddr(f.addr)) {
			names = append(names, f.network+" "+f.addr)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []error{fixable{
		error: fmt.Errorf("the server has opened %s without the library, so the new process of a hand-over may lack it",
			joinFirst(slices.Compact(names), func(name string) string { return name })),
		text: "The application should open every listening socket with Sockets.Listen or ListenPacket, or restart by exec.",
	}}
}

// isEphemeralAddr reports whether the kernel seems to have chosen the address of a packet socket, as for a QUIC client.
func isEphemeralAddr(addr string) bool {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	var low, high uint16
	_, _ = fmt.Sscan(string(text), &low, &high)
	a, err := netip.ParseAddrPort(addr)
	return err == nil && a.Addr().IsUnspecified() && (a.Port() == 0 || low <= a.Port() && a.Port() <= high)
}

// lockWarnings returns a warning for each file that this process has locked exclusively, since the new process of a
// hand-over could not lock it. A lock on part of a file counts only if it persists, since it may belong to a
// transaction.
func (s *Sockets) lockWarnings(ctx context.Context) (list []error) {
	exclusive := regexp.MustCompile(`(?m)^lock:.* WRITE .*$`) // proc_pid_fdinfo(5)
	lockOf := func(fd int) string {
		text, _ := os.ReadFile("/proc/self/fdinfo/" + strconv.Itoa(fd))
		return string(exclusive.Find(text))
	}
	for _, fd := range s.unpassedFDs(unix.S_IFREG) {
		lock := lockOf(fd)
		if lock == "" {
			continue
		}
		name, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd))
		if filepath.Base(name) == linger.From(ctx).OwnLock || strings.HasSuffix(name, " (deleted)") {
			continue
		}
		if strings.HasSuffix(lock, " 0 EOF") || sleepContext(ctx, minLifetime) == nil && lockOf(fd) == lock {
			list = append(list, fixable{
				error: fmt.Errorf("the server has locked %s, so the new process of a hand-over cannot", name),
				text:  "The application should restart by exec, or release that lock in HandOverConfig.Release.",
			})
		}
	}
	return list
}

// unpassedFDs returns the open descriptors of the given file type that a restart does not pass on.
func (s *Sockets) unpassedFDs(fileType uint32) (fds []int) {
	passed := s.passedFiles()
	open, _ := os.ReadDir("/proc/self/fd")
	for _, entry := range open {
		fd, _ := strconv.Atoi(entry.Name())
		if id, mode := statOf(fd); mode&unix.S_IFMT == fileType && !passed[id] {
			fds = append(fds, fd)
		}
	}
	return fds
}

// passedFiles returns the set of sockets and files that a restart passes on.
func (s *Sockets) passedFiles() map[fileID]bool {
	passed := map[fileID]bool{}
	add := func(fd uintptr) {
		id, _ := statOf(int(fd))
		passed[id] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range slices.Concat(s.activated, s.inherited) {
		add(uintptr(h.FD))
	}
	for _, h := range s.held {
		if raw, err := h.conn.SyscallConn(); err == nil {
			_ = raw.Control(add) // it fails if the application has closed it
		}
	}
	return passed
}

// statOf returns the identity and mode of the file behind fd, or zero values if fd is closed.
func statOf(fd int) (id fileID, mode uint32) {
	var st syscall.Stat_t
	_ = syscall.Fstat(fd, &st)
	return fileID{uint64(st.Dev), uint64(st.Ino)}, st.Mode
}
