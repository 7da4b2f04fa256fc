//go:build linux

package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/daemon"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// answer returns the reply to a query. It is slow on purpose, so that queries are in flight during a restart.
func answer(query []byte) []byte {
	time.Sleep(20 * time.Millisecond)
	return fmt.Appendf(nil, "%s %s\n", query, version)
}

func serveUDP(self *daemon.Server, addr string) {
	pc, err := self.ListenPacket("udp", addr)
	if err != nil {
		log.Fatal(err)
	}

	self.Add(func() error {
		var answering sync.WaitGroup
		defer answering.Wait()
		for {
			query := make([]byte, 1500)
			n, from, err := pc.ReadFrom(query)
			if err != nil {
				return err
			}
			answering.Go(func() {
				done := self.Request("query") // for canary analysis
				_, err := pc.WriteTo(answer(query[:n]), from)
				done(err)
			})
		}
	}, func(context.Context) error { return pc.SetReadDeadline(time.Now()) }) // Close would keep the answers from going out
}

func handle(c net.Conn) {
	defer c.Close()
	lines := bufio.NewScanner(c)
	for lines.Scan() {
		c.Write(answer(lines.Bytes()))
	}
}

func serveTCP(self *daemon.Server, addr string) {
	self.Restart.CloseAfter = time.Second
	l, err := self.Listen("tcp", addr)
	if err != nil {
		log.Fatal(err)
	}

	self.Add(func() error {
		for {
			c, err := l.Accept()
			if err != nil {
				return err
			}
			go handle(c)
		}
	}, func(context.Context) error { return l.Close() })
}

// A queue has the methods of River's client. It is always in the middle of a job.
type queue struct{ stopping, stopped chan struct{} }

func (q queue) Start(context.Context) error {
	go func() {
		defer close(q.stopped)
		<-q.stopping
		pause("finishes its job")
	}()
	return nil
}

func (q queue) Stop(context.Context) error {
	close(q.stopping)
	<-q.stopped
	return nil
}

func (q queue) Stopped() <-chan struct{} { return q.stopped }

func work(self *daemon.Server) {
	client := queue{stopping: make(chan struct{}), stopped: make(chan struct{})}

	self.Upgrade.StopTimeout = 5 * time.Minute // above the longest job
	self.ShutdownTimeout = 5 * time.Minute
	self.Add(func() error {
		if err := client.Start(context.Background()); err != nil { // cancelling this context would abort the jobs
			return err
		}
		<-client.Stopped() // Start does not block
		return nil
	}, client.Stop)
}

// besideHTTPServer serves UDP beside an HTTP server of package httpserver. Its Stop closes the socket,
// as the Shutdown of a DNS server does, and the listener of the HTTP server too.
func besideHTTPServer(addr string) error {
	self := httpserver.New(httpserver.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	configure(&self.Upgrade)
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
		pause("closes its database")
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
	listener, err := self.Listen("tcp", addr)
	if err != nil {
		return err
	}

	srv := &http.Server{Handler: http.HandlerFunc(serveHTTP)}
	self.OnStop(func(ctx context.Context) error {
		defer listener.Close()
		return srv.Shutdown(ctx)
	})
	if err := errors.Join(self.Sockets.Attach(srv), self.Start()); err != nil {
		return err
	}

	if flaw == "fails" {
		return nil // this release returns without serving
	}
	return srv.Serve(listener)
}

// twoListeners serves TLS on addr and plain HTTP on plainAddr. It uses the packages flag and log/slog.
func twoListeners(addr, plainAddr string) {
	self := httpserver.New(httpserver.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})

	flag.Bool("debug", false, "a flag of the application")
	flag.Parse()
	if flag.Arg(0) == "upgrade" {
		root := &cobra.Command{Use: "app", SilenceUsage: true}
		root.AddCommand(self.Command())
		root.SetArgs(flag.Args())
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		os.Exit(upgradecmd.Execute(ctx, root))
	}

	logFile := os.Stdout
	self.Upgrade.Logger = slog.New(slog.NewJSONHandler(logFile, nil)).With("component", "upgrade")
	configure(&self.Upgrade)

	srv := &http.Server{Addr: addr, Handler: http.HandlerFunc(serveHTTP)}
	if err := self.Boot(); err != nil {
		log.Fatal(err)
	}
	plain, err := self.Sockets.Listen(context.Background(), "tcp", plainAddr)
	if err != nil {
		log.Fatal(err)
	}

	srv.TLSConfig = &tls.Config{NextProtos: []string{"h2", "http/1.1"}} // or else Serve may turn HTTP/2 off
	self.Serving = func() error { go srv.Serve(plain); return nil }
	if err := self.ListenAndServeTLS(srv, "cert.pem", "key.pem"); err != nil {
		log.Fatal(err)
	}
}
