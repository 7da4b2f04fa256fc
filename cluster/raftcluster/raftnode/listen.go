package raftnode

import (
	"context"
	"fmt"
	"net"
	"os"
)

// Listen returns a TCP listener whose socket stays open when the program is replaced.
// Pass the File method of the process's restart.Sockets, and a name by which the next
// program finds the socket. If that is bound to another address than addr, it is closed, and
// a new one is opened.
//
// Config.Listener also takes one of (*restart.Sockets).Listen. But that stops accepting
// while clients are drained, so members that connect at that moment have to wait, and the
// drain waits for them. The one of Listen is open until Close.
func Listen(ctx context.Context, file func(name string, open func() (*os.File, error)) (*os.File, error), name, addr string) (net.Listener, error) {
	for moved := false; ; moved = true {
		fresh := false
		f, err := file(name, func() (*os.File, error) {
			fresh = true
			var lc net.ListenConfig
			l, err := lc.Listen(ctx, "tcp", addr)
			if err != nil {
				return nil, err
			}
			defer l.Close()
			return l.(*net.TCPListener).File()
		})
		if err != nil {
			return nil, fmt.Errorf("raftnode: listen on %s: %w", addr, err)
		}
		// The listener has a descriptor of its own; that of f is what is passed on.
		l, err := net.FileListener(f)
		if err != nil {
			f.Close()
			return nil, fmt.Errorf("raftnode: listen on %s: %w", addr, err)
		}
		if fresh || moved || !differs(l.Addr(), addr) {
			return l, nil
		}
		l.Close()
		f.Close()
	}
}

// differs reports whether addr is known to name another address than the one that is bound.
// A host name is not looked up: members wait meanwhile.
func differs(bound net.Addr, addr string) bool {
	have, ok := bound.(*net.TCPAddr)
	host, service, err := net.SplitHostPort(addr)
	if !ok || err != nil {
		return false
	}
	if port, err := net.LookupPort("tcp", service); err == nil && port != 0 && port != have.Port {
		return true
	}
	ip := net.ParseIP(host)
	if wildcard := host == "" || ip.IsUnspecified(); wildcard || have.IP.IsUnspecified() {
		return wildcard != have.IP.IsUnspecified()
	}
	return ip != nil && !ip.Equal(have.IP)
}
