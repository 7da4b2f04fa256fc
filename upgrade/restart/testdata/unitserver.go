// Command unitserver is the tests' serveUnit, to be built with the oldest library version.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/restart"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	s, err := restart.New(restart.Config{Quiet: 10 * time.Millisecond, LameDuck: -1})
	if err != nil {
		log.Fatal(err)
	}
	l, err := s.Listen(ctx, "tcp", "127.0.0.1:8099")
	if err != nil {
		log.Fatal(err)
	}
	m := s.HandOver(restart.HandOverConfig{Linger: time.Hour, Until: restart.UntilReady})
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, os.Getpid())
	})
	http.HandleFunc("/upgrade", func(w http.ResponseWriter, r *http.Request) {
		if err := m.Check(r.Context(), "/opt/kvd/kvd"); err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		go func() { log.Print(m.Restart(context.WithoutCancel(ctx), "/opt/kvd/kvd")) }()
	})
	srv := &http.Server{}
	if err := s.Attach(srv); err != nil {
		log.Fatal(err)
	}
	go srv.Serve(l)
	if err := s.Ready(); err != nil {
		log.Fatal(err)
	}
	<-ctx.Done()
	srv.Shutdown(context.Background())
}
