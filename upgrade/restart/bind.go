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
)

const (
	// releaseTimeout limits the wait for the watchdog to close its copy of a socket that this process has closed.
	releaseTimeout    = 5 * time.Second
	bindRetryInterval = 5 * time.Millisecond
)

// bind calls open to bind a new socket. If a leftover of this server occupies the address, bind removes it and retries.
// A leftover is an unused inherited socket, or the file of a Unix socket without a listener. displaced reports whether
// an inherited socket occupied the address.
func bind[T any](ctx context.Context, s *Sockets, open func() (T, error)) (v T, displaced bool, err error) {
	v, err = open()
	var op *net.OpError
	if !errors.Is(err, syscall.EADDRINUSE) || !errors.As(err, &op) {
		return v, false, err
	}
	switch addr := op.Addr.(type) {
	case *net.UnixAddr:
		if isStaleSocketFile(op.Net, addr.Name) && os.Remove(addr.Name) == nil {
			v, err = open()
		}
	case interface{ AddrPort() netip.AddrPort }:
		var shared error
		if displaced, shared = s.closeBlocking(op.Net, addr.AddrPort()); shared != nil {
			return v, false, fmt.Errorf("%w; %w", err, shared)
		}
		for end := time.Now().Add(releaseTimeout); displaced; {
			v, err = open()
			if !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(end) || sleepContext(ctx, bindRetryInterval) != nil {
				break
			}
		}
	}
	return v, displaced, err
}

// closeBlocking closes the inherited sockets that keep want from being bound, and reports
// whether there were any. It closes none if the application uses one of them.
func (s *Sockets) closeBlocking(network string, want netip.AddrPort) (found bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	blocks := func(h *inheritedFile) bool { return h.blocks(network, want) }
	inUse := func(h *heldFile) bool { return h.from != nil && blocks(h.from) && descriptor(h.conn) >= 0 }
	i := slices.IndexFunc(s.received, blocks)
	switch {
	case i < 0, slices.ContainsFunc(s.held, inUse):
		return false, nil
	case s.parent != nil:
		return false, fmt.Errorf("the previous process still listens on %s, "+
			"so no hand-over can change that address: restart the server first", s.received[i].addr)
	}
	s.inherited = slices.DeleteFunc(s.inherited, func(h *inheritedFile) bool {
		if blocks(h) {
			h.close()
			return true
		}
		return false
	})
	return true, nil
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
