package httpserver_test

import (
	"context"
	"crypto/tls"
	"log"
	"net/http"

	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

// One server can have a second port, here for plain HTTP beside TLS. Open that socket before the server starts, and
// serve it from the Serving hook, when the server is attached.
func Example_twoListeners() {
	self := httpserver.New(httpserver.Config{Product: "hello", Version: version, Keys: []string{"release.pub"}})
	if err := serveTLSAndPlain(self, &http.Server{Addr: ":8443"}, ":8080"); err != nil {
		log.Fatal(err)
	}
}

func serveTLSAndPlain(self *httpserver.Server, srv *http.Server, plainAddr string) error {
	if err := self.Boot(); err != nil {
		return err
	}
	plain, err := self.Sockets.Listen(context.Background(), "tcp", plainAddr)
	if err != nil {
		return err
	}
	self.Serving = func() error {
		go srv.Serve(plain)
		return nil
	}

	srv.TLSConfig = &tls.Config{NextProtos: []string{"h2", "http/1.1"}} // or else Serve may turn HTTP/2 off
	return self.ListenAndServeTLS(srv, "cert.pem", "key.pem")
}
