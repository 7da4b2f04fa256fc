package daemon_test

import (
	"context"
	"log"
	"net"
	"net/http"
	"os"

	"github.com/leaderlast/leaderlast/upgrade/daemon"
)

var version = "1.0.0" // go build -ldflags '-X main.version=1.1.0'

// These functions stand for your protocol in the examples.
func answer(query []byte) []byte { return query }
func handle(conn net.Conn)       { conn.Close() }

// Open the sockets through the Server, register each of your servers with its graceful stop function, and call Run. An
// HTTP server is also attached, so that a restart loses no request and canary analysis counts them.
func Example() {
	self := daemon.New(daemon.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	if err := self.Boot(); err != nil { // a failed new version is rolled back here, before it opens the data
		log.Fatal(err)
	}

	// Stop functions run in reverse order, so the data is closed after the server has stopped.
	data, err := os.OpenRoot("data")
	if err != nil {
		log.Fatal(err)
	}
	self.OnStop(func(context.Context) error { return data.Close() })

	listener, err := self.Listen("tcp", ":8080")
	if err != nil {
		log.Fatal(err)
	}
	srv := &http.Server{Handler: http.FileServerFS(data.FS())}
	if err := self.Sockets.Attach(srv); err != nil {
		log.Fatal(err)
	}
	self.Add(func() error { return srv.Serve(listener) }, srv.Shutdown)

	if err := self.Run(context.Background()); err != nil { // until SIGTERM or SIGINT
		log.Fatal(err)
	}
}
