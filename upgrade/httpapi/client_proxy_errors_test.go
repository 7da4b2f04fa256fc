package httpapi_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

func nginx(status int) string {
	text := fmt.Sprintf("%d %s", status, http.StatusText(status))
	return "<html>\r\n<head><title>" + text + "</title></head>\r\n<body>\r\n<center><h1>" + text +
		"</h1></center>\r\n<hr><center>nginx/1.22.1</center>\r\n</body>\r\n</html>\r\n"
}

// A proxy's response is attributed to the proxy, on one line, with the setting to change.
func TestProxyErrors(t *testing.T) {
	for _, c := range []struct {
		status       int
		location     string
		body         string
		wantText, do string
	}{
		{413, "", nginx(413), "nginx in front of http", "client_max_body_size"},
		{502, "", nginx(502), "got no answer from the server", "Check that the server runs"},
		{503, "", "<h1>Service Unavailable</h1>", "got no answer from the server", "Check that the server runs"},
		{504, "", nginx(504), "did not wait long enough", "proxy_read_timeout"},
		{403, "", nginx(403), "does not let this request through", "address of the server itself"},
		{404, "", nginx(404), "there is no upgrade API", "prefix"},
		{407, "", "", "the proxy requires a login", "HTTPS_PROXY"},
		{302, "https://sso.example.com/login?next=%2Fapi", "",
			"requires a login of its own, at \"https://sso.example.com", "leads to the server itself"},
		{302, "/elsewhere", "", "redirects to", "leads to the server itself"},
		{301, "https://127.0.0.1:8443/", "", "127.0.0.1:8443 speaks HTTPS", "Write https://127.0.0.1:8443."},
		{200, "", `{"version": 3}`, "is another API", "leads to the server itself"},
		{200, "", "<!doctype html><html><head><title>Sign in &amp; go</title><script>x()</script>",
			`"Sign in & go"`, "leads to the server itself"},
		{400, "", "Client sent an HTTP request to an HTTPS server.\n", "speaks HTTPS", "Write https://127.0.0.1"},
		{400, "", "<html><head><title>400 The plain HTTP request was sent to HTTPS port</title></head>",
			"speaks HTTPS", "Write https://127.0.0.1"},
	} {
		s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Server", "nginx/1.22.1")
			w.Header().Set("Content-Type", "text/html")
			if strings.HasPrefix(c.body, "{") {
				w.Header().Set("Content-Type", "application/json")
			}
			if c.location != "" {
				w.Header().Set("Location", c.location)
			}
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		}))
		_, err := client(t, httpapi.ClientConfig{Servers: []string{s.URL}, Retries: -1}).Status(t.Context())
		var r *upgrade.Refusal
		if !errors.As(err, &r) || !strings.Contains(r.Message, c.wantText) || !strings.Contains(r.Remedy, c.do) ||
			strings.ContainsAny(r.Message, "<>\n") {
			t.Errorf("%d: %v\n%+v", c.status, err, r)
		}
	}
}

// The error explains why no response arrived.
func TestNoReply(t *testing.T) {
	plain := serve(t, handler(t, config(staged())))
	secure := httptest.NewUnstartedServer(handler(t, config(staged())))
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	t.Cleanup(secure.Close)
	closed := proctest.Listen(t)
	deadAddr := closed.Addr().String()
	freeport.Release(closed)
	cut := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	proxied := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: deadAddr})}}
	notFound := func(context.Context, string, string) (net.Conn, error) {
		return nil, &net.DNSError{Err: "no such host", Name: "m9", IsNotFound: true}
	}
	unknown := &http.Client{Transport: &http.Transport{DialContext: notFound}}
	known := secure.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	misnamed := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: known, ServerName: "m9"}}}
	for name, c := range map[string]struct {
		server       string
		http         *http.Client
		reason       string
		wantText, do string
	}{
		"nobody listens": {"http://" + deadAddr, nil, httpapi.ReasonUnreachable, "connection was refused",
			"that the server runs"},
		"the name is unknown": {"http://m9", unknown, httpapi.ReasonUnreachable, "the name m9 is not known",
			"Check the name"},
		"a dead proxy": {"http://m9", proxied, httpapi.ReasonUnreachable, "through the proxy " + deadAddr,
			"NO_PROXY"},
		"cut off": {cut.URL, nil, httpapi.ReasonUnreachable, "closed before a reply came",
			"that the server runs"},
		"https for http": {"https" + strings.TrimPrefix(plain.URL, "http"), nil, httpapi.ReasonScheme,
			"speaks HTTP,", "Write " + plain.URL + "."},
		"http for https": {"http" + strings.TrimPrefix(secure.URL, "https"), nil, httpapi.ReasonScheme,
			"speaks HTTPS,", "Write " + secure.URL + "."},
		"a strange authority": {secure.URL, nil, httpapi.ReasonCertificate, "unknown CA",
			"SSL_CERT_FILE"},
		"another name": {secure.URL, misnamed, httpapi.ReasonCertificate, "not m9", "Use a name"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := client(t, httpapi.ClientConfig{Servers: []string{c.server}, HTTP: c.http,
				Retries: -1}).Status(t.Context())
			var r *upgrade.Refusal
			if !errors.As(err, &r) || r.Reason != c.reason || !strings.Contains(err.Error(), c.wantText) ||
				!strings.Contains(r.Remedy, c.do) {
				t.Errorf("%v\n%+v", err, r)
			}
		})
	}
}

// A cancelled request reports the error that caused its retries.
func TestStopped(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	asked := 0
	s := trips(func(r *http.Request) (*http.Response, error) {
		if asked++; asked == 1 {
			return nil, syscall.ECONNREFUSED
		}
		stop()
		<-r.Context().Done()
		return nil, r.Context().Err()
	})
	_, err := client(t, httpapi.ClientConfig{Servers: []string{"http://m1"},
		HTTP: &http.Client{Transport: s}}).Status(ctx)
	var r *upgrade.Refusal
	if !errors.As(err, &r) || !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "refused") {
		t.Errorf("%v", err)
	}
}
