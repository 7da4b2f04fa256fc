package web

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// Clients find a server through three files in its data directory. "url" lists one address per line, its own first.
// "users" has the credentials, and "server.crt", if present, has the certificate to trust.

// Certificate returns a server's TLS configuration for the given certificate and key files, or nil if cert is "".
func Certificate(cert, key string) (*tls.Config, error) {
	if cert == "" {
		return nil, nil
	}
	pair, err := certfile.Pair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("--tls-cert: %w", err)
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, nil
}

// Announce writes the server's URLs to its data directory dir, for clients to find. If trust is not "", it also copies
// that certificate file there.
func Announce(dir, trust string, urls ...string) error {
	if trust != "" {
		pem, err := os.ReadFile(trust)
		if err != nil {
			return err
		}
		if err := WriteAtomic(filepath.Join(dir, "server.crt"), string(pem)); err != nil {
			return err
		}
	}
	return WriteAtomic(filepath.Join(dir, "url"), strings.Join(urls, "\n")+"\n")
}

// Endpoints returns the URLs of the server with the data directory dir, and of the other members of its cluster. It
// returns nil if no server has used dir yet.
func Endpoints(dir string) []string {
	b, err := os.ReadFile(filepath.Join(dir, "url"))
	if err != nil {
		return nil
	}
	var urls []string
	for _, line := range plaintext.Lines(b) {
		urls = append(urls, strings.Fields(line)...)
	}
	return urls
}

// Login returns the credentials of the first user in the data directory dir.
func Login(dir string) (name, password string, err error) {
	file := filepath.Join(dir, "users")
	b, err := os.ReadFile(file)
	if err != nil {
		return "", "", err
	}
	list, err := parseUsers(file, string(b))
	if err != nil {
		return "", "", err
	}
	return list[0].name, list[0].password, nil
}

// Trust returns a client's TLS configuration that trusts the certificate in the data directory dir, or the system's CAs
// if there is none.
func Trust(dir string) *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	own, err := certfile.Pool(filepath.Join(dir, "server.crt"))
	switch {
	case err == nil:
		c.RootCAs = own
	case !errors.Is(err, fs.ErrNotExist):
		c.RootCAs = x509.NewCertPool() // the file exists but is unusable, so trust nothing
	}
	return c
}

// trustTransport returns a transport that trusts only the CA file ca, if given. Otherwise it trusts the same
// certificates as [Trust], plus those in SSL_CERT_FILE and SSL_CERT_DIR. It picks up a renewed certificate.
func trustTransport(dir, ca string, base *http.Transport) http.RoundTripper {
	if ca != "" {
		return &certfile.Transport{Base: base, File: ca}
	}
	t := &certfile.Transport{Base: base, File: filepath.Join(dir, "server.crt"), Optional: true}
	if os.Getenv("SSL_CERT_FILE") != "" || os.Getenv("SSL_CERT_DIR") != "" {
		t.ExtraCAs, _ = x509.SystemCertPool() // nil if the system has no pool
	}
	return t
}

// DataDir returns the data directory in which commands find their server: the one in the environment variable, or else
// the directory name in the working directory, or else that next to the binary.
func DataDir(variable, name string) string {
	if dir := os.Getenv(variable); dir != "" {
		return dir
	}

	binary, _ := os.Executable()
	for _, dir := range []string{name, filepath.Join(filepath.Dir(binary), name)} {
		if _, err := os.Stat(dir); err == nil {
			return dir
		}
	}
	return name
}

// Connect returns the Connect hook of the upgrade commands. Unless a token is given, it logs in as the first user in
// the data directory dir. variable is the environment variable that sets dir, for error messages.
func Connect(dir, variable string) func(context.Context, upgradecmd.Target) (httpapi.ClientConfig, error) {
	return func(_ context.Context, t upgradecmd.Target) (httpapi.ClientConfig, error) {
		c := httpapi.ClientConfig{Servers: t.Endpoints, HTTP: &http.Client{Transport: trustTransport(dir, t.CAFile, &http.Transport{
			Proxy:                 http.ProxyFromEnvironment,
			ExpectContinueTimeout: 5 * time.Second, // lets the server refuse an upload before it is sent
		})}}
		if t.Token != "" {
			c.Auth = httpapi.BearerAuth(t.Token)
			return c, nil
		}
		name, password, err := Login(dir)
		if err != nil {
			return c, fmt.Errorf("log in with the data directory %s of a server: %w; go to where the server was started, "+
				"name its data directory in the environment (%s), or give --token-file", dir, err, variable)
		}
		c.Auth = httpapi.BasicAuth(name, password)
		return c, nil
	}
}

// Ping returns nil if the server at url responds to an authenticated API request. It asks a health path, or
// canary analysis would take it for a client.
func (a *Accounts) Ping(ctx context.Context, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/api/v3/ready", nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+a.Token(DefaultUser, time.Minute))
	client := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, // it talks to itself
	}}
	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", strings.TrimPrefix(req.URL.Path, "/"), res.Status)
	}
	return nil
}
