package raftnode

import (
	"context"
	"fmt"
	"net"
	"os"
)

// Listen returns a TCP listener for [Config.Listener] whose socket stays open when the server restarts for an upgrade.
// Pass the File method of the process's restart.Sockets, and a name under which the next process inherits the socket.
// An inherited socket that is not bound to addr is closed and replaced.
//
// A listener from (*restart.Sockets).Listen also works, but stops accepting while clients are drained. Members that
// connect then have to wait, and the drain waits for them. The listener from this function accepts until Close.
func Listen(ctx context.Context, file func(name string, open func() (*os.File, error)) (*os.File, error), name, addr string) (net.Listener, error) {
	s, err := inheritOrListen(ctx, file, name, addr)
	if err != nil {
		return nil, fmt.Errorf("raftnode: listen on %s: %w", addr, err)
	}

	if s.inherited && differs(s.listener.Addr(), addr) {
		// The inherited socket is bound to another address. Close it, and ask once more.
		s.listener.Close()
		s.file.Close()
		s, err = inheritOrListen(ctx, file, name, addr)
		if err != nil {
			return nil, fmt.Errorf("raftnode: listen on %s: %w", addr, err)
		}
	}
	return s.listener, nil
}

// A keptSocket is a listening socket that survives a restart.
type keptSocket struct {
	file      *os.File     // stays open, for the next process to inherit
	listener  net.Listener // has a duplicate of the descriptor
	inherited bool         // from the previous process
}

// inheritOrListen returns the socket that was inherited under name, or else a new one that listens on addr.
func inheritOrListen(ctx context.Context, inheritOrOpen func(string, func() (*os.File, error)) (*os.File, error),
	name, addr string) (keptSocket, error) {
	// inheritOrOpen is (*restart.Sockets).File. It runs the callback only if no socket was inherited.
	inherited := true
	f, err := inheritOrOpen(name, func() (*os.File, error) {
		inherited = false
		var lc net.ListenConfig
		l, err := lc.Listen(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		defer l.Close()
		return l.(*net.TCPListener).File()
	})
	if err != nil {
		return keptSocket{}, err
	}

	l, err := net.FileListener(f)
	if err != nil {
		f.Close()
		return keptSocket{}, err
	}
	return keptSocket{file: f, listener: l, inherited: inherited}, nil
}

// differs reports whether bound, the address of an inherited socket, is known to differ from the configured address
// addr. It does not resolve host names, which would keep other members waiting.
func differs(bound net.Addr, addr string) bool {
	have, ok := bound.(*net.TCPAddr)
	host, service, err := net.SplitHostPort(addr)
	if !ok || err != nil {
		return false // only two well-formed TCP addresses can be compared
	}

	// Port 0 matches any port.
	port, err := net.LookupPort("tcp", service)
	if err == nil && port != 0 && port != have.Port {
		return true
	}

	// A wildcard matches only a wildcard.
	ip := net.ParseIP(host) // nil for a host name
	wantWildcard := host == "" || ip.IsUnspecified()
	haveWildcard := have.IP.IsUnspecified()
	if wantWildcard || haveWildcard {
		return wantWildcard != haveWildcard
	}

	// Both name a specific host. A host name is not resolved, so only an IP address can be known to differ.
	return ip != nil && !ip.Equal(have.IP)
}
