//go:build unix

package restart

import (
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// isInheritedFD reports whether a descriptor was there when this program began. What it has
// opened itself, the Go runtime included, is closed on exec.
func isInheritedFD(fd int) bool {
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
	return err == nil && flags&unix.FD_CLOEXEC == 0
}

// adopt takes an inherited descriptor over, nil if there is none of that number.
func adopt(fd int) *inheritedFile {
	if fd < firstFD {
		return nil
	}
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err != nil {
		return nil
	}
	// Before anything is forked: children must not have it.
	if setCloseOnExec(fd, true) != nil {
		return nil
	}
	return &inheritedFile{handoffFile: handoffFile{FD: fd}}
}

func (h *inheritedFile) close() { unix.Close(h.FD) }

// open returns a file of the descriptor, to be closed. A manager's descriptor
// keeps its number for the next program; what package net gets is a duplicate.
func (h *inheritedFile) open() (*os.File, error) {
	fd := h.FD
	if h.manager {
		var err error
		if fd, err = unix.FcntlInt(uintptr(h.FD), unix.F_DUPFD_CLOEXEC, firstFD); err != nil {
			return nil, os.NewSyscallError("dup", err)
		}
	}
	return os.NewFile(uintptr(fd), h.Addr), nil
}

// dupFile returns a duplicate of f that blocks no more and no less than f.
func dupFile(f *os.File, name string) (*os.File, error) {
	fd, err := unix.FcntlInt(uintptr(descriptor(f)), unix.F_DUPFD_CLOEXEC, firstFD)
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// spareOf returns a second descriptor of what c has open, or nil if c is closed.
func spareOf(c syscall.Conn) (*os.File, error) {
	fd, err := duplicate(c)
	if err != nil || fd < 0 {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "spare"), nil
}

// inspect finds out what the descriptor is.
func (h *inheritedFile) inspect() {
	h.Kind = kindFile
	sotype, err := unix.GetsockoptInt(h.FD, unix.SOL_SOCKET, unix.SO_TYPE)
	if err != nil {
		return // not a socket
	}
	if sotype == unix.SOCK_DGRAM {
		h.Kind = kindPacket
	} else if on, err := unix.GetsockoptInt(h.FD, unix.SOL_SOCKET, unix.SO_ACCEPTCONN); err == nil && on != 0 {
		h.Kind = kindListener
	}
	sa, err := unix.Getsockname(h.FD)
	if err != nil {
		return
	}
	inet := map[int]string{unix.SOCK_STREAM: "tcp", unix.SOCK_DGRAM: "udp"}
	switch sa := sa.(type) {
	case *unix.SockaddrInet4:
		h.network = inet[sotype]
		h.addr = (&net.TCPAddr{IP: sa.Addr[:], Port: sa.Port}).String()
	case *unix.SockaddrInet6:
		h.network = inet[sotype]
		h.addr = (&net.TCPAddr{IP: sa.Addr[:], Port: sa.Port}).String()
	case *unix.SockaddrUnix:
		h.network = map[int]string{unix.SOCK_STREAM: "unix", unix.SOCK_DGRAM: "unixgram", unix.SOCK_SEQPACKET: "unixpacket"}[sotype]
		h.addr = strings.TrimRight(sa.Name, "\x00")
	}
}

func setCloseOnExec(fd int, on bool) error {
	flag := 0
	if on {
		flag = unix.FD_CLOEXEC
	}
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETFD, flag)
	return err
}

// hasUnread reports whether bytes of a connection lie in the kernel that nobody has
// read.
func hasUnread(c net.Conn) (yes bool) {
	sc, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	rc, err := sc.SyscallConn()
	if err != nil {
		return false
	}
	rc.Control(func(fd uintptr) {
		var b [1]byte
		n, _, err := unix.Recvfrom(int(fd), b[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
		yes = err == nil && n > 0
	})
	return yes
}

func mayExecute(path string) error { return unix.Access(path, unix.X_OK) }

func idOf(info fs.FileInfo) fileID {
	st := info.Sys().(*syscall.Stat_t)
	return fileID{uint64(st.Dev), uint64(st.Ino)}
}
