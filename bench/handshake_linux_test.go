package bench

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"testing"
)

// BenchmarkHandshake measures a request on a new connection, with and without TLS, with client and server in one
// process. That is the CPU cost of each client that reconnects after a restart.
func BenchmarkHandshake(b *testing.B) {
	k := &kit{dir: b.TempDir(), addr: "127.0.0.1:1"}
	err := k.certify()
	if err != nil {
		b.Fatal(err)
	}
	nothing := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	for _, h2 := range []bool{false, true} {
		s := shape{h2: h2, fresh: true}
		b.Run(s.String(), func(b *testing.B) {
			server := httptest.NewUnstartedServer(nothing)
			defer server.Close()
			if h2 {
				server.EnableHTTP2, server.TLS = true, &tls.Config{Certificates: make([]tls.Certificate, 1)}
				server.TLS.Certificates[0], err = tls.LoadX509KeyPair(k.cert(), k.certKey())
				if err != nil {
					b.Fatal(err)
				}
				server.StartTLS()
			} else {
				server.Start()
			}
			client := s.client(k.roots)
			for b.Loop() {
				res, err := client.Get(server.URL)
				if err != nil {
					b.Fatal(err)
				}
				res.Body.Close()
			}
		})
	}
}
