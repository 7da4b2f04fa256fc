//go:build unix

package restart

import (
	"io/fs"
	"net"
	"os"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// isInheritedFD reports whether fd was already open when this binary started. Descriptors that the binary or the Go
// runtime opened have close-on-exec set, and inherited ones do not.
func isInheritedFD(fd int) bool {
	flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
	return err == nil && flags&unix.FD_CLOEXEC == 0
}

// adopt takes ownership of the inherited descriptor fd. It returns nil if fd is closed or a standard stream.
func adopt(fd int) *inheritedFile {
	if fd < firstFD {
		return nil
	}
	// Children must not inherit the descriptor, so set the flag before anything forks. This fails if fd is closed.
	if setCloseOnExec(fd, true) != nil {
		return nil
	}
	return &inheritedFile{handoffFile: handoffFile{FD: fd}}
}

func (h *inheritedFile) close() { unix.Close(h.FD) }

// open returns the descriptor as a file, which the caller must close. A descriptor from the service manager is
// duplicated, because it must keep its number for the next binary.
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

// dupFile returns a duplicate of f without changing its blocking mode.
func dupFile(f *os.File, name string) (*os.File, error) {
	fd, err := unix.FcntlInt(uintptr(descriptor(f)), unix.F_DUPFD_CLOEXEC, firstFD)
	runtime.KeepAlive(f)
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// spareOf returns a file with a duplicate of c's descriptor, or nil if c is closed. The duplicate keeps the socket open
// for the next binary, even if the application closes c.
func spareOf(c syscall.Conn) (*os.File, error) {
	fd, err := duplicate(c)
	if err != nil || fd < 0 {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "spare"), nil
}

// inspect asks the kernel for the descriptor's kind, network and bound address, and stores them in h.
func (h *inheritedFile) inspect() {
	h.Kind = kindFile
	socketType, err := unix.GetsockoptInt(h.FD, unix.SOL_SOCKET, unix.SO_TYPE)
	if err != nil {
		return // not a socket
	}

	if socketType == unix.SOCK_DGRAM {
		h.Kind = kindPacket
	} else {
		listening, err := unix.GetsockoptInt(h.FD, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
		if err == nil && listening != 0 {
			h.Kind = kindListener
		}
	}

	bound, err := unix.Getsockname(h.FD)
	if err != nil {
		return
	}
	switch bound := bound.(type) {
	case *unix.SockaddrInet4:
		h.network = inetNetwork(socketType)
		h.addr = (&net.TCPAddr{IP: bound.Addr[:], Port: bound.Port}).String()
	case *unix.SockaddrInet6:
		h.network = inetNetwork(socketType)
		h.addr = (&net.TCPAddr{IP: bound.Addr[:], Port: bound.Port}).String()
	case *unix.SockaddrUnix:
		h.network = unixNetwork(socketType)
		h.addr = strings.TrimRight(bound.Name, "\x00")
	}
}

// inetNetwork returns package net's name for a type of IP socket, or "" if it is neither TCP nor UDP.
func inetNetwork(socketType int) string {
	switch socketType {
	case unix.SOCK_STREAM:
		return "tcp"
	case unix.SOCK_DGRAM:
		return "udp"
	}
	return ""
}

// unixNetwork returns package net's name for a type of Unix socket, or "" if there is none.
func unixNetwork(socketType int) string {
	switch socketType {
	case unix.SOCK_STREAM:
		return "unix"
	case unix.SOCK_DGRAM:
		return "unixgram"
	case unix.SOCK_SEQPACKET:
		return "unixpacket"
	}
	return ""
}

func setCloseOnExec(fd int, on bool) error {
	flag := 0
	if on {
		flag = unix.FD_CLOEXEC
	}
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETFD, flag)
	return err
}

// hasUnread reports whether the kernel has received data on c that has not been read yet.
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

// idOf returns the device and inode number of a file.
func idOf(info fs.FileInfo) fileID {
	st := info.Sys().(*syscall.Stat_t)
	return fileID{uint64(st.Dev), uint64(st.Ino)}
}
