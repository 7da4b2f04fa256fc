package daemon_test

import (
	"context"
	"log"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/daemon"
)

// A TCP server closes its listener. The library then waits up to CloseAfter for the open connections, and closes the
// rest. If your protocol can ask clients to reconnect, do so when the channel self.Sockets.Draining() is closed.
func Example_tcp() {
	self := daemon.New(daemon.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	if err := addTCPServer(self, ":7000"); err != nil {
		log.Fatal(err)
	}
	if err := self.Run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func addTCPServer(self *daemon.Server, addr string) error {
	self.Restart.CloseAfter = time.Second
	listener, err := self.Listen("tcp", addr)
	if err != nil {
		return err
	}

	serve := func() error {
		for {
			conn, err := listener.Accept() // conn has the methods of *net.TCPConn, but another type
			if err != nil {
				return err
			}
			go handle(conn)
		}
	}
	stop := func(context.Context) error { return listener.Close() }

	self.Add(serve, stop)
	return nil
}
