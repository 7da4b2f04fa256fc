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
		socket := inheritedFile{handoffFile: handoffFile{FD: fd}}
		socket.inspect()
		if socket.awaitsClients() {
			names = append(names, socket.network+" "+socket.addr)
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

// awaitsClients reports whether h is bound to an address at which clients reach this process.
func (h *inheritedFile) awaitsClients() bool {
	_, peerErr := unix.Getpeername(h.FD)
	connected := peerErr == nil
	bound := h.network != "" && h.addr != "" && h.addr != "@"
	if !bound {
		return false
	}

	if h.Kind == kindPacket {
		// A packet socket that is connected, or has an ephemeral port, belongs to a client.
		return !connected && !isEphemeralAddr(h.addr)
	}
	return h.Kind == kindListener
}

// isEphemeralAddr reports whether the kernel seems to have chosen the address of a packet socket, as for a QUIC client.
func isEphemeralAddr(addr string) bool {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	var low, high uint16 = 32768, 60999 // the kernel's default, since systemd's ProcSubset hides the file
	_, _ = fmt.Sscan(string(text), &low, &high)

	parsed, err := netip.ParseAddrPort(addr)
	if err != nil || !parsed.Addr().IsUnspecified() {
		return false
	}
	port := parsed.Port()
	inRange := low <= port && port <= high
	return port == 0 || inRange
}

// lockWarnings returns a warning for each file that this process has locked exclusively, since the new process of a
// hand-over could not lock it.
func (s *Sockets) lockWarnings(ctx context.Context) (list []error) {
	for _, fd := range s.unpassedFDs(unix.S_IFREG) {
		lock, err := exclusiveLock(fd)
		if err != nil {
			return append(list, fixable{
				error: fmt.Errorf("the server cannot see whether it holds file locks, which would fail a hand-over: %w", err),
				text:  "If the application locks files, it should restart by exec, or release them in HandOverConfig.Release.",
			})
		}
		if lock == "" {
			continue
		}

		name, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd))
		if lockBlocksSuccessor(ctx, fd, name, lock) {
			list = append(list, fixable{
				error: fmt.Errorf("the server has locked %s, so the new process of a hand-over cannot", name),
				text:  "The application should restart by exec, or release that lock in HandOverConfig.Release.",
			})
		}
	}
	return list
}

// lockBlocksSuccessor reports whether an exclusive lock on the file at path, open as fd, would obstruct the new process
// of a hand-over. lock is the result of exclusiveLock.
func lockBlocksSuccessor(ctx context.Context, fd int, path, lock string) bool {
	// The library's own lock and a deleted file are no obstacle.
	if filepath.Base(path) == linger.From(ctx).OwnLock || strings.HasSuffix(path, " (deleted)") {
		return false
	}

	// A lock on part of a file counts only if it persists, since it may belong to a transaction.
	wholeFile := strings.HasSuffix(lock, " 0 EOF")
	return wholeFile || lockPersists(ctx, fd, lock)
}

// lockPersists reports whether fd still has lock after a moment.
func lockPersists(ctx context.Context, fd int, lock string) bool {
	if sleepContext(ctx, minLifetime) != nil {
		return false
	}
	now, _ := exclusiveLock(fd)
	return now == lock
}

// exclusiveLock returns the holder, file and range of an exclusive lock that this process holds through fd, or "". See
// proc_locks(5) for the format.
func exclusiveLock(fd int) (string, error) {
	if text, err := os.ReadFile("/proc/self/fdinfo/" + strconv.Itoa(fd)); err == nil {
		return firstGroup(`(?m)^lock:.* WRITE +(.*)$`, text), nil
	}

	// Before Linux 5.14, a process that has capabilities or forbids core dumps may not read its own fdinfo. The table of
	// all locks has -1 as the holder of an open file description lock, and "->" in front of a request that waits.
	text, err := os.ReadFile("/proc/locks")
	if err != nil {
		return "", err
	}
	var st unix.Stat_t
	if unix.Fstat(fd, &st) != nil {
		return "", nil // the application has closed it
	}
	return firstGroup(fmt.Sprintf(`(?m)^\d+: \w+ +\w+ +WRITE +((?:%d|-1) \w+:\w+:%d .*)$`, os.Getpid(), st.Ino), text), nil
}

// firstGroup returns the first group of the first match of pattern in text, or "".
func firstGroup(pattern string, text []byte) string {
	if match := regexp.MustCompile(pattern).FindSubmatch(text); match != nil {
		return string(match[1])
	}
	return ""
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
