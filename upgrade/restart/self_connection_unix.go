//go:build unix

package restart

import (
	"context"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// awaitSelfConnection polls without pauses for spinTime, and then at connectionScanInterval.
	spinTime               = 5 * time.Millisecond
	connectionScanInterval = 10 * time.Millisecond
	// spareDescriptors is how far above the highest open descriptor a scan looks for new ones.
	spareDescriptors = 16
)

// awaitSelfConnection implements socketcontrol.Control.AwaitSelfConnection: it waits until this process has a
// connection to one of its own listeners, other than those for commands. It returns false if ctx ends first.
func (s *Sockets) awaitSelfConnection(ctx context.Context) bool {
	var listeners []net.Addr
	for _, g := range s.gates() {
		if !g.commands.Load() {
			listeners = append(listeners, g.Addr())
		}
	}

	for began := time.Now(); ctx.Err() == nil; {
		if anyDescriptorConnectsTo(listeners) {
			return true
		}

		// Scan without pauses at first, so that a brief connection is seen too.
		if time.Since(began) < spinTime {
			runtime.Gosched()
		} else {
			_ = sleepContext(ctx, connectionScanInterval) // the loop's condition sees the end of ctx
		}
	}
	return false
}

// anyDescriptorConnectsTo reports whether this process has a connection to one of listeners. It also tries a few
// descriptors beyond the highest known one, which may have been opened meanwhile.
func anyDescriptorConnectsTo(listeners []net.Addr) bool {
	last := highestDescriptor() + spareDescriptors
	for fd := firstFD; fd <= last; fd++ {
		if connectsTo(fd, listeners) {
			return true
		}
	}
	return false
}

// highestDescriptor returns the number of the highest open descriptor, or 0 if the system does not list them.
func highestDescriptor() (highest int) {
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		open, _ = os.ReadDir("/dev/fd")
	}
	for _, entry := range open {
		fd, _ := strconv.Atoi(entry.Name())
		highest = max(highest, fd)
	}
	return highest
}

// connectsTo reports whether fd is a socket that is connected to one of listeners on this machine.
func connectsTo(fd int, listeners []net.Addr) bool {
	peer, err := unix.Getpeername(fd)
	if err != nil {
		return false
	}
	if named, ok := peer.(*unix.SockaddrUnix); ok {
		return slices.ContainsFunc(listeners, func(l net.Addr) bool { return l.String() == named.Name })
	}

	own, _ := unix.Getsockname(fd) // without a result, only a loopback address counts
	to := addrPortOf(peer)
	onThisMachine := to.Addr().IsLoopback() || to.Addr() == addrPortOf(own).Addr()
	return onThisMachine && slices.ContainsFunc(listeners, func(l net.Addr) bool {
		tcp, ok := l.(*net.TCPAddr)
		if !ok || tcp.Port != int(to.Port()) {
			return false
		}
		return tcp.IP.IsUnspecified() || tcp.IP.Equal(to.Addr().AsSlice())
	})
}

// addrPortOf converts an internet socket address, and returns the zero value for any other.
func addrPortOf(a unix.Sockaddr) netip.AddrPort {
	switch a := a.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port))
	}
	return netip.AddrPort{}
}
