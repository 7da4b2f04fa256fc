package restart

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

const (
	// releaseTimeout limits the wait for the watchdog to close its copy of a socket that this process has closed.
	releaseTimeout    = 5 * time.Second
	bindRetryInterval = 5 * time.Millisecond
)

// bind calls open to bind a new socket. If a leftover of this server occupies the address, bind removes it and retries.
// A leftover is an unused inherited socket, or the file of a Unix socket without a listener.
func bind[T any](ctx context.Context, s *Sockets, open func() (T, error)) (socket T, err error) {
	socket, err = open()
	var opErr *net.OpError
	if !errors.Is(err, syscall.EADDRINUSE) || !errors.As(err, &opErr) {
		return socket, err
	}
	wait.Signal(s.closings)

	switch addr := opErr.Addr.(type) {
	case *net.UnixAddr:
		if isStaleSocketFile(opErr.Net, addr.Name) && os.Remove(addr.Name) == nil {
			socket, err = open()
		}

	case interface{ AddrPort() netip.AddrPort }: // TCP or UDP
		displaced, closeErr := s.closeBlocking(opErr.Net, addr.AddrPort())
		if closeErr != nil {
			return socket, fmt.Errorf("%w; %w", err, closeErr)
		}
		if displaced {
			socket, err = openWhenReleased(ctx, open)
		}
	}
	return socket, err
}

// openWhenReleased calls open until the address is no longer in use, for at most releaseTimeout or until ctx ends.
func openWhenReleased[T any](ctx context.Context, open func() (T, error)) (T, error) {
	deadline := time.Now().Add(releaseTimeout)
	for {
		socket, err := open()
		if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(deadline) {
			return socket, err
		}
		if sleepContext(ctx, bindRetryInterval) != nil {
			return socket, err
		}
	}
}

// closeBlocking closes the inherited sockets that keep want from being bound, and reports whether there were any. It
// closes none if the application uses one of them, and fails if the previous process of a hand-over still listens.
func (s *Sockets) closeBlocking(network string, want netip.AddrPort) (found bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	blocker := s.receivedBlocker(network, want)
	if blocker == nil || s.applicationUsesBlocker(network, want) {
		return false, nil
	}
	if s.parent != nil {
		return false, fmt.Errorf("the previous process still listens on %s, "+
			"so no hand-over can change that address: restart the server first", blocker.addr)
	}

	s.closeUnrequestedBlockers(network, want)
	return true, nil
}

// receivedBlocker returns a socket of the previous binary that keeps addr from being bound, or nil. It also considers
// those that have been closed since, or were lent to the watchdog. s.mu must be held.
func (s *Sockets) receivedBlocker(network string, addr netip.AddrPort) *inheritedFile {
	for _, h := range s.received {
		if h.blocks(network, addr) {
			return h
		}
	}
	return nil
}

// applicationUsesBlocker reports whether the application has requested an inherited socket that keeps addr from being
// bound, and still has it open. s.mu must be held.
func (s *Sockets) applicationUsesBlocker(network string, addr netip.AddrPort) bool {
	return slices.ContainsFunc(s.held, func(h *heldFile) bool {
		return h.from != nil && h.from.blocks(network, addr) && descriptor(h.conn) >= 0
	})
}

// closeUnrequestedBlockers closes and forgets the inherited sockets that keep addr from being bound, and that the
// application has not requested. s.mu must be held.
func (s *Sockets) closeUnrequestedBlockers(network string, addr netip.AddrPort) {
	s.inherited = slices.DeleteFunc(s.inherited, func(h *inheritedFile) bool {
		if h.blocks(network, addr) {
			h.close()
			return true
		}
		return false
	})
}

// isStaleSocketFile reports whether path is the file of a Unix socket that no longer has a listener.
func isStaleSocketFile(network, path string) bool {
	if info, err := os.Lstat(path); err != nil || info.Mode()&fs.ModeSocket == 0 {
		return false
	}
	c, err := net.DialTimeout(network, path, time.Second)
	if err == nil {
		c.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
