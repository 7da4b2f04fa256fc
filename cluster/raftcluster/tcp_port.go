package raftcluster

import (
	"fmt"
	"io/fs"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// ListenTCP opens a plain TCP port for raft, and splits it with [Share] into one layer for raft's transport and one for
// [JoinConfig.Members]. As in raft.NewTCPTransport, bind is the address to listen on, and advertise is the address that
// other members dial, if it differs.
//
// The port has no authentication. Anyone who can reach it can write raft's log, read and write the upgrade state, and
// download the staged archive, so "upgrade check" warns unless bind is a loopback address. Prefer [ListenTLS].
func ListenTCP(bind string, advertise net.Addr) (toRaft, toMembers raft.StreamLayer, err error) {
	t, err := listen(bind, advertise)
	if err != nil {
		return nil, nil, err
	}
	toRaft, toMembers = Share(t)
	return toRaft, toMembers, nil
}

// listen opens a TCP stream layer on bind. It fails unless the advertised address is an IP address that other members
// can dial.
func listen(bind string, advertise net.Addr) (tcp, error) {
	l, err := net.Listen("tcp", bind)
	if err != nil {
		return tcp{}, fmt.Errorf("raftcluster: %w", err)
	}
	t := tcp{l, advertise}
	if a, ok := t.Addr().(*net.TCPAddr); !ok || a.IP == nil || a.IP.IsUnspecified() {
		l.Close()
		return tcp{}, fmt.Errorf("raftcluster: other members cannot dial %v: advertise an address of this host: %w", t.Addr(), fs.ErrInvalid)
	}
	return t, nil
}

// tcp is a plain TCP stream layer like raft.TCPStreamLayer, which cannot be constructed outside package raft.
type tcp struct {
	net.Listener
	advertise net.Addr
}

func (t tcp) Addr() net.Addr {
	if t.advertise != nil {
		return t.advertise
	}
	return t.Listener.Addr()
}

func (tcp) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(addr), timeout)
}
