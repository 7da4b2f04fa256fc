package daemon_test

import (
	"context"
	"log"
	"net"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/daemon"
)

// A UDP server stops reading, and answers the queries that it has read. Unread datagrams wait in the kernel for the
// next binary, as far as the receive buffer holds them.
func Example_udp() {
	self := daemon.New(daemon.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	if err := addUDPServer(self, ":5300"); err != nil {
		log.Fatal(err)
	}
	if err := self.Run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func addUDPServer(self *daemon.Server, addr string) error {
	conn, err := self.ListenPacket("udp", addr)
	if err != nil {
		return err
	}

	// The buffer must hold the queries that arrive during a restart. Linux caps its size at net.core.rmem_max.
	if err := conn.(*net.UDPConn).SetReadBuffer(4 << 20); err != nil {
		return err
	}

	serve := func() error {
		var answering sync.WaitGroup
		defer answering.Wait()
		for {
			query := make([]byte, 1500)
			n, from, err := conn.ReadFrom(query)
			if err != nil {
				return err
			}
			answering.Go(func() {
				done := self.Request("query") // for canary analysis
				_, err := conn.WriteTo(answer(query[:n]), from)
				done(err)
			})
		}
	}

	// A deadline ends the loop. Close would keep the last answers from going out.
	stop := func(context.Context) error { return conn.SetReadDeadline(time.Now()) }

	self.Add(serve, stop)
	return nil
}
