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
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// fitnessInterval is how often the old process checks that it should keep serving while its successor warms up.
	fitnessInterval = 100 * time.Millisecond

	// awaitSelfConnection polls without pauses for spinTime, and then at connectionScanInterval.
	spinTime               = 5 * time.Millisecond
	connectionScanInterval = 10 * time.Millisecond
	// spareDescriptors is how far above the highest open descriptor a scan looks for new ones.
	spareDescriptors = 16
)

// offersToServe reports whether this process can keep serving while its successor warms up.
func (h *handOver) offersToServe() bool { return !h.released && h.hooks.Unfit != nil }

// serveDuringWarmUp keeps serving until the successor, which has started, is ready.
func (h *handOver) serveDuringWarmUp(ctx context.Context) error {
	// Three helpers run until this function returns, which first cancels their context and then waits for them.
	warmUp, end := context.WithCancel(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer end()

	// Leave the operator's commands to the successor, h.child.
	helpers.Go(func() { h.yieldCommands(warmUp) })
	helpers.Go(func() { h.sendServingHeartbeats(warmUp) })
	helpers.Go(func() { // if this process can no longer serve, the successor must accept early
		if h.awaitUnfit(warmUp) {
			h.child.send([]byte{msgAccept})
		}
	})

	return h.await(ctx, phase{
		done: h.child.ready, before: "before it was ready", limit: h.c.ConfirmTimeout, setting: "ConfirmTimeout",
	})
}

// sendServingHeartbeats notifies the successor at intervals that this process still serves, until ctx ends.
func (h *handOver) sendServingHeartbeats(ctx context.Context) {
	for sleepContext(ctx, parentSilence/10) == nil {
		h.child.send([]byte{msgServing})
	}
}

// awaitUnfit waits until this process is unfit to serve or has to stop, and returns false if ctx ends first.
func (h *handOver) awaitUnfit(ctx context.Context) bool {
	for h.stopEarly.Err() == nil && !h.hooks.Unfit(ctx) {
		if sleepContext(ctx, fitnessInterval) != nil {
			return false
		}
	}
	return ctx.Err() == nil
}

// yieldCommands leaves the operator's commands to the successor. Until ctx ends, it also disconnects the commands that
// are watching this process, whose status is out of date. Undoing the drain resumes the listener.
func (h *handOver) yieldCommands(ctx context.Context) {
	isForClients := func(g *gate) bool { return !g.commands.Load() }
	_ = h.s.pause(ctx, slices.DeleteFunc(slices.Clone(h.gates), isForClients)) // if it fails, both processes answer

	poll(ctx, func() bool {
		for _, t := range h.s.connections() {
			if t.gate == nil || isForClients(t.gate) {
				continue
			}
			v, _, _ := t.judge(h.s.now())
			watches := v == serving && t.onlyPolls()
			if watches || v == quiet {
				t.raw.Close()
			}
		}
		return false
	})
}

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
