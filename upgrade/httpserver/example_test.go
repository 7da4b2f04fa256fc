package httpserver_test

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"

	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

var version = "1.0.0" // go build -ldflags '-X main.version=1.1.0'

// This is the whole main function of a self-upgrading server. To upgrade it, run "hello upgrade hello-1.1.0.zip" in the
// same directory.
func Example() {
	self := httpserver.New(httpserver.Config{Product: "hello", Version: version, Keys: []string{"release.pub"}})
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "hello from", version)
	})
	if err := self.ListenAndServe(&http.Server{Addr: ":8080"}); err != nil {
		log.Fatal(err)
	}
}

// Open a database, or any file that the next binary also opens, after Boot, and close it in Stop.
func ExampleServer_Boot() {
	self := httpserver.New(httpserver.Config{Product: "hello", Version: version, Keys: []string{"release.pub"}})
	if err := self.Boot(); err != nil { // a failed new version is rolled back here, before it opens the file
		log.Fatal(err)
	}
	visits, err := os.OpenFile("visits.log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	self.Upgrade.Stop = func(context.Context) error { return visits.Close() }

	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if _, err := fmt.Fprintln(visits, r.RemoteAddr); err != nil {
			http.Error(w, "the visit was not recorded", http.StatusInternalServerError)
		}
	})
	if err := self.ListenAndServe(&http.Server{Addr: ":8080"}); err != nil {
		log.Fatal(err)
	}
}

// With Admin, operators on other machines upgrade the server over its own port. Here they
// need a token, so the port has TLS.
func ExampleServer_ListenAndServeTLS() {
	self := httpserver.New(httpserver.Config{Product: "hello", Version: version, Keys: []string{"release.pub"}})
	token := os.Getenv("HELLO_ADMIN_TOKEN")
	self.Admin = func(r *http.Request) error {
		if token == "" {
			return errors.New("this server has no token for operators")
		}
		if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+token)) != 1 {
			return fmt.Errorf("the token is missing or wrong: %w", httpapi.ErrUnauthenticated)
		}
		return nil
	}
	if err := self.ListenAndServeTLS(&http.Server{Addr: ":8443"}, "cert.pem", "key.pem"); err != nil {
		log.Fatal(err)
	}
}
