package enginetest

import (
	"context"
	"net"
	"sync"
	"syscall"
)

// Pipes is an in-memory network. Unlike with sockets, the clock of a synctest bubble advances while a goroutine waits
// on it.
type Pipes struct{ listeners sync.Map } // by address

func (p *Pipes) Listen(addr string) net.Listener {
	l := &pipeListener{addr: pipeAddr(addr), conns: make(chan net.Conn), closed: make(chan struct{})}
	p.listeners.Store(addr, l)
	return l
}

func (p *Pipes) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if found, ok := p.listeners.Load(addr); ok {
		l := found.(*pipeListener)
		client, server := net.Pipe()
		select {
		case l.conns <- server:
			return client, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-l.closed:
		}
	}
	return nil, &net.OpError{Op: "dial", Net: network, Addr: pipeAddr(addr), Err: syscall.ECONNREFUSED}
}

type pipeListener struct {
	addr   pipeAddr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return l.addr }

type pipeAddr string

func (pipeAddr) Network() string  { return "pipe" }
func (a pipeAddr) String() string { return string(a) }
