package servertest

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// URL returns the URL of path on the server.
func (s *Server) URL(path string) string {
	host := s.Addr
	if s.Network == "unix" {
		host = "server"
	}
	if s.TLS != nil {
		return "https://" + host + path
	}
	return "http://" + host + path
}

// Get requests path, and returns the body. See Request.
func (s *Server) Get(path string) (string, error) { return s.Request(http.MethodGet, path, nil) }

// GetWithin is Get with another time limit.
func (s *Server) GetWithin(limit time.Duration, path string) (string, error) {
	return s.request(limit, http.MethodGet, path, nil)
}

// Request sends a request on a new connection, because net/http may resend one on a reused connection, which would
// hide a failure. It returns the body of the response, and also an error unless the status is 200.
func (s *Server) Request(method, path string, body io.Reader) (string, error) {
	return s.request(cmp.Or(s.RequestTimeout, s.Timeout), method, path, body)
}

func (s *Server) request(limit time.Duration, method, path string, body io.Reader) (string, error) {
	request, err := http.NewRequest(method, s.URL(path), body)
	if err != nil {
		return "", err
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return s.Dial(ctx, s.Network, s.Addr) }
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: s.TLS, DialContext: dial}
	client := http.Client{Timeout: limit, Transport: transport}
	return ReadResponse(client.Do(request))
}

// ReadResponse takes the results of a request, and returns them as Request does.
func ReadResponse(response *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(body)))
	}
	return string(body), err
}
