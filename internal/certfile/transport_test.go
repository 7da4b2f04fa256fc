package certfile_test

import (
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/leaderlast/leaderlast/internal/certfile"
)

// A renewed certificate is trusted at once, and a partially written file is ignored.
func TestTransportReadsAgain(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	srv.Config.ErrorLog = log.New(io.Discard, "", 0)
	srv.EnableHTTP2 = true
	srv.StartTLS()
	defer srv.Close()
	right := inPEM("CERTIFICATE", srv.Certificate().Raw)
	stranger := func() string { cert, _ := made(t); return inPEM("CERTIFICATE", cert) }
	file := write(t, stranger())
	rewrite := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	tr := &certfile.Transport{Base: &http.Transport{DisableKeepAlives: true}, File: file}
	client := &http.Client{Transport: tr}
	defer client.CloseIdleConnections()
	for _, step := range []struct {
		name string
		do   func()
		ok   bool
	}{
		{"another authority", func() {}, false},
		{"renewed", func() { rewrite(right) }, true},
		{"half of it", func() { rewrite(right[:40]) }, true},
		{"removed", func() { os.Remove(file) }, true},
		{"another one again", func() { rewrite(stranger()) }, false},
	} {
		step.do()
		resp, err := client.Get(srv.URL)
		if err == nil {
			resp.Body.Close()
		}
		if (err == nil) != step.ok {
			t.Errorf("%s: %v", step.name, err)
		}
	}
	os.Remove(file)
	if _, err := (&http.Client{Transport: &certfile.Transport{Base: &http.Transport{}, File: file}}).Get(srv.URL); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a file that is not there: %v", err)
	}
	if _, err := (&http.Client{Transport: &certfile.Transport{Base: &http.Transport{}, File: file, Optional: true}}).Get(srv.URL); err == nil || errors.Is(err, os.ErrNotExist) {
		t.Errorf("the authorities of this machine: %v", err)
	}
}
