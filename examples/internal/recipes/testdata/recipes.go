//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/daemon"
)

// init adds the recipes to the test server. This file builds only together with the examples that it calls.
func init() {
	addr := setting("ADDR")
	recipes = map[string]func() error{
		"httpserver":    func() error { return besideHTTPServer(addr) },
		"two listeners": func() error { return twoListeners(setting("TLS_ADDR"), addr) },
		"framework":     func() error { return underFramework(newDaemon(), addr) },
		"udp":           func() error { return runDaemon(addUDPServer, addr) },
		"tcp":           func() error { return runDaemon(addTCPServer, addr) },
		"worker":        func() error { return runDaemon(addQueue, addr) },
	}
}

func newDaemon() *daemon.Server {
	self := daemon.New(daemon.Config{Product: product, Version: version, Keys: []string{keyFile}})
	configureEngine(&self.Upgrade)
	self.OnStop(func(context.Context) error {
		announce("closes its database")
		return nil
	})
	return self
}

// runDaemon runs the server that add creates.
func runDaemon(add func(self *daemon.Server, addr string) error, addr string) error {
	self := newDaemon()
	must(add(self, addr))

	if on("PANICS") {
		announce("crashes")
		panic("this release crashes")
	}
	if on("BROKEN") {
		self.Serving = func() error { return errors.New("this release fails") }
	}
	return self.Run(context.Background())
}

// announce logs the line "VERSION state", and blocks while this version has that state.
func announce(state string) {
	log.Print(stateFile(state))
	awaitRemoval(stateFile(state))
}

// answer returns the reply to a query. It is slow on purpose, so that queries are in flight during a restart.
func answer(query []byte) []byte {
	time.Sleep(20 * time.Millisecond)
	return fmt.Appendf(nil, "%s %s\n", query, version)
}

func handle(c net.Conn) {
	defer c.Close()
	lines := bufio.NewScanner(c)
	for lines.Scan() {
		c.Write(answer(lines.Bytes()))
	}
}

// A queue has the methods of River's client. It is always in the middle of a job.
type queue struct{ stopping, stopped chan struct{} }

func addQueue(self *daemon.Server, _ string) error {
	addWorker(self, queue{stopping: make(chan struct{}), stopped: make(chan struct{})})
	return nil
}

func (q queue) Start(context.Context) error {
	go func() {
		defer close(q.stopped)
		<-q.stopping
		announce("finishes its job")
	}()
	return nil
}

func (q queue) Stop(context.Context) error {
	close(q.stopping)
	<-q.stopped
	return nil
}

func (q queue) Stopped() <-chan struct{} { return q.stopped }

// besideHTTPServer serves UDP beside an HTTP server of package httpserver. Its Stop closes the socket,
// as the Shutdown of a DNS server does, and the listener of the HTTP server too.
func besideHTTPServer(addr string) error {
	self := newHTTPServer()
	configureEngine(&self.Upgrade)
	must(self.Boot())

	packets, udpErr := self.Sockets.ListenPacket(context.Background(), "udp", addr)
	listener, tcpErr := self.Sockets.Listen(context.Background(), "tcp", addr)
	must(errors.Join(udpErr, tcpErr))

	returned := make(chan struct{})
	go func() {
		defer close(returned)
		query := make([]byte, 1500)
		for {
			n, from, err := packets.ReadFrom(query)
			if err != nil {
				return
			}
			packets.WriteTo(fmt.Appendf(nil, "%s %s\n", query[:n], version), from)
		}
	}()

	self.Upgrade.Stop = func(context.Context) error {
		// The deadline ends the loop above, after it has answered its last query.
		packets.SetReadDeadline(time.Now())
		<-returned

		err := errors.Join(packets.Close(), listener.Close())
		announce("closes its database")
		return err
	}
	return self.Serve(context.Background(), &http.Server{Handler: http.HandlerFunc(serveHTTP)}, listener)
}

func serveHTTP(w http.ResponseWriter, r *http.Request) { w.Write(answer([]byte(r.URL.Path[1:]))) }

// underFramework runs the server inside an imitation of a typical framework. The framework owns the cobra root and
// discards the errors of commands. It returns immediately on SIGTERM, or when its server is shut down.
func underFramework(self *daemon.Server, addr string) error {
	root := &cobra.Command{Use: "app"}
	root.PersistentFlags().String("dir", "", "the framework's own")
	serve := &cobra.Command{
		Use:  "serve",
		RunE: func(*cobra.Command, []string) error { return serveInFramework(self, addr) },
	}
	root.AddCommand(self.Command(), serve)

	return self.Main(func() error {
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, syscall.SIGTERM)
		done := make(chan error, 1)
		go func() { done <- root.Execute() }()

		select {
		case <-signals:
		case <-done:
		}
		return nil
	})
}

// serveInFramework is the framework's command "serve".
func serveInFramework(self *daemon.Server, addr string) error {
	srv := &http.Server{Addr: addr, Handler: http.HandlerFunc(serveHTTP)}
	listener, err := beforeServe(self, srv)
	if err != nil {
		return err
	}

	if on("BROKEN") {
		return nil // this release returns without serving
	}
	return srv.Serve(listener)
}

// twoListeners serves TLS on addr and plain HTTP on plainAddr. It uses the packages flag and log/slog.
func twoListeners(addr, plainAddr string) error {
	self := newHTTPServer()

	flag.Bool("debug", false, "a flag of the application")
	flag.Parse()
	if flag.Arg(0) == "upgrade" {
		os.Exit(runUpgradeCommand(self, flag.Args()))
	}

	logAsJSON(self)
	configureEngine(&self.Upgrade)
	return serveTLSAndPlain(self, &http.Server{Addr: addr, Handler: http.HandlerFunc(serveHTTP)}, plainAddr)
}
