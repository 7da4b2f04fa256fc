//go:build unix

package raftnode_test

import (
	"net"
	"os"
	"testing"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
)

// The inherited socket is taken only if it is bound to the address that is asked for now.
func TestListenFollowsTheAddress(t *testing.T) {
	for _, c := range []struct {
		before, now string // hosts
		same        bool
	}{
		{"127.0.0.1", "127.0.0.1", true},
		{"127.0.0.1", "localhost", true},
		{"", "0.0.0.0", true},
		{"", "127.0.0.1", false},
		{"127.0.0.1", "", false},
	} {
		before, err := net.Listen("tcp", c.before+":0")
		if err != nil {
			t.Fatal(err)
		}
		inherited, err := before.(*net.TCPListener).File()
		if before.Close(); err != nil {
			t.Fatal(err)
		}
		same, files := true, []*os.File{inherited}
		l, err := raftnode.Listen(t.Context(), func(_ string, open func() (*os.File, error)) (f *os.File, err error) {
			if f, inherited = inherited, nil; f == nil {
				f, err = open()
				same, files = false, append(files, f)
			}
			return f, err
		}, "peers", c.now+":0")
		if err != nil || same != c.same {
			t.Fatalf("%+v: the same socket: %v, %v", c, same, err)
		}
		l.Close()
		for _, f := range files {
			f.Close()
		}
	}
}
