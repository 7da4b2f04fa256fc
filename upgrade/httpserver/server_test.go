package httpserver

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/restart"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// socketName is the name of the command socket in Dir.
const socketName = "socket"

// config returns a booted server whose binary is a temporary file.
func config(t *testing.T) *Server {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "hello")
	if err := os.WriteFile(binary, []byte("program"), 0o755); err != nil {
		t.Fatal(err)
	}
	s := &Server{Config: Config{Product: "hello", Version: "1.0.0", Dir: filepath.Join(t.TempDir(), "u")}}
	s.Upgrade.AllowUnsigned, s.Upgrade.Watch = true, upgrade.WatchNever
	s.Upgrade.Logger = hclog.NewNullLogger()
	var err error
	s.Started, err = enginetest.BootAt(binary, upgrade.Identity{Product: s.Product, Version: s.Version}, guard.Process{})
	if err != nil {
		t.Fatal(err)
	}
	s.Sockets, err = restart.New(s.Restart)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// begin serves until stop is called. stop returns the result of Serve.
func begin(t *testing.T, s *Server, srv *http.Server) (host string, stop func() error) {
	t.Helper()
	free := proctest.Listen(t)
	addr := free.Addr().String()
	freeport.Release(free)
	l, err := s.Sockets.Listen(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	ended := make(chan error, 1)
	go func() {
		if srv.TLSConfig != nil {
			ended <- s.ServeTLS(ctx, srv, l, "", "")
			return
		}
		ended <- s.Serve(ctx, srv, l)
	}()
	var once error
	done := false
	stop = func() error {
		if !done {
			done = true
			cancel(errors.New("the host has a cause of its own"))
			once = <-ended
		}
		return once
	}
	t.Cleanup(func() { stop() })
	return l.Addr().String(), stop
}

func get(t *testing.T, url string, header ...string) (int, string) {
	t.Helper()
	r, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	res, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, string(body)
}

const statusPath = httpapi.DefaultPrefix + "/system/upgrade/status?view=2"

// appHandler responds to every path with a marker, so that tests can see which handler got a request.
var appHandler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintf(w, "host: %s", r.URL.Path) })

// Remote upgrades are refused unless the application authorizes them.
func TestAdmin(t *testing.T) {
	s := config(t)
	host, stop := begin(t, s, &http.Server{Handler: appHandler})
	if code, text := get(t, "http://"+host+statusPath); code != http.StatusOK || !strings.HasPrefix(text, "host: ") {
		t.Errorf("without Admin: %d %s", code, text)
	}
	if err := stop(); err != nil {
		t.Error(err)
	}

	s = config(t)
	s.Admin = func(r *http.Request) error {
		switch r.Header.Get("Authorization") {
		case "":
			return fmt.Errorf("no credentials: %w", httpapi.ErrUnauthenticated)
		case "Bearer admin":
			return nil
		}
		return errors.New("administrators only")
	}
	host, _ = begin(t, s, &http.Server{Handler: appHandler})
	for _, c := range []struct {
		path, token string
		code        int
		want        string
	}{
		{statusPath, "", http.StatusUnauthorized, "no credentials"},
		{statusPath, "Bearer guest", http.StatusForbidden, "administrators only"},
		{statusPath, "Bearer admin", http.StatusOK, `"hello"`},
		{httpapi.DefaultPrefix + "/system/upgrade/peer/report", "Bearer admin", http.StatusForbidden, "members"},
		{"/", "", http.StatusOK, "host: /"},
		{httpapi.DefaultPrefix + "/users", "", http.StatusOK, "host: "}, // the application's routes share the prefix
	} {
		var header []string
		if c.token != "" {
			header = []string{"Authorization", c.token}
		}
		if code, text := get(t, "http://"+host+c.path, header...); code != c.code || !strings.Contains(text, c.want) {
			t.Errorf("%s as %q: %d %s, want %d and %q", c.path, c.token, code, text, c.code, c.want)
		}
	}
}

// command runs a command of the operator, as from any directory.
func command(t *testing.T, s *Server, args ...string) (int, string) {
	t.Helper()
	other := &Server{Config: Config{Product: s.Product, Version: s.Version}}
	t.Setenv("HELLO_DIR", s.Dir)
	var out bytes.Buffer
	root := &cobra.Command{Use: "hello"}
	root.AddCommand(other.Command())
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(append([]string{"upgrade"}, args...))
	code := upgradecmd.Execute(t.Context(), root)
	return code, out.String()
}

// If no server is found, the command reports where it looked, what is missing, and the right directory.
func TestCommandsElsewhere(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	work := t.TempDir()
	t.Chdir(work)
	asked := func(dir string, code int, want ...string) {
		t.Helper()
		got, text := command(t, &Server{Config: Config{Product: "hello", Version: "1.0.0", Dir: dir}}, "status")
		text = strings.Join(strings.Fields(text), " ")
		for _, want := range append(want, "HELLO_DIR=") {
			if !strings.Contains(text, want) || strings.Contains(text, "denied") {
				t.Errorf("HELLO_DIR=%q: want %q:\n%s", dir, want, text)
			}
		}
		if got != code {
			t.Errorf("HELLO_DIR=%q: exit code %d, want %d", dir, got, code)
		}
	}
	asked("", upgradecmd.CodeUnknown, filepath.Join(work, "hello-upgrades"), "there is no such directory", "start the server")
	if err := os.Mkdir("data", 0o700); err != nil {
		t.Fatal(err)
	}
	asked("data", upgradecmd.CodeUnknown, "there is no socket in it", "start the server")

	s := config(t)
	s.Dir = filepath.Join("data", "upgrades")
	serves := make(chan struct{})
	s.Serving = func() error { close(serves); return nil }
	begin(t, s, &http.Server{Handler: appHandler})
	<-serves
	for _, dir := range []string{"", "data"} {
		asked(dir, upgradecmd.CodeUnknown, "export HELLO_DIR=data/upgrades")
	}
}

// The commands find the server through its directory, whatever its port, and need no login. The stale socket of a
// killed server is replaced.
func TestCommands(t *testing.T) {
	s := config(t)
	if code, text := command(t, s, "status"); code == 0 || !strings.Contains(text, "no server was found with "+s.Dir) {
		t.Errorf("nobody serves: %d %s", code, text)
	}
	if err := os.Mkdir(s.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	left, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(s.Dir, socketName), Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	left.SetUnlinkOnClose(false)
	left.Close()
	other := httptest.NewTLSServer(nil) // for its certificate
	other.Close()
	_, stop := begin(t, s, &http.Server{Handler: appHandler, TLSConfig: &tls.Config{Certificates: other.TLS.Certificates}})
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		code, text := command(t, s, "status")
		if code == 0 && strings.Contains(text, "product=hello") || time.Now().After(deadline) {
			if code != 0 {
				t.Errorf("status: %d %s", code, text)
			}
			break
		}
	}
	if err := stop(); err != nil {
		t.Error(err)
	}
}

// Invalid settings are reported at startup, with a remedy.
func TestSettings(t *testing.T) {
	tiertest.Slow(t)
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "release.pub")
	if err := os.WriteFile(file, []byte(key.Public().Text()), 0o644); err != nil {
		t.Fatal(err)
	}
	open := t.TempDir()
	group := t.TempDir()
	if err := errors.Join(os.Chmod(open, 0o705), os.Chmod(group, 0o750)); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		change func(s *Server)
		want   string
	}{
		"key as text":     {func(s *Server) { s.Keys = []string{key.Public().String()} }, ""},
		"key in a file":   {func(s *Server) { s.Keys = []string{file} }, ""},
		"no such key":     {func(s *Server) { s.Keys = []string{"nosuch.pub"} }, ""},
		"no key":          {func(s *Server) { s.Keys = []string{os.Args[0]} }, "public key"},
		"no keys":         {func(s *Server) { s.Upgrade.AllowUnsigned = false }, "Keys is empty"},
		"other users can": {func(s *Server) { s.Dir = open }, "chmod 700"},
		"the group may":   {func(s *Server) { s.Dir = group }, "chmod 700"},
		"no directory":    {func(s *Server) { s.Dir = filepath.Join(file, "x") }, "not a directory"},
		"a limit of ours": {func(s *Server) { s.Upgrade.MinHealthy, s.Upgrade.ConfirmTimeout = time.Hour, time.Minute }, "ConfirmTimeout"},
	} {
		s := config(t)
		c.change(s)
		ctx, cancel := context.WithCancel(t.Context())
		s.Serving = func() error { cancel(); return nil }
		l := proctest.Listen(t)
		err := s.Serve(ctx, &http.Server{}, l)
		cancel()
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	if err := (&Server{}).Boot(); err == nil || !strings.HasPrefix(err.Error(), "httpserver: Config.Product and Config.Version are") {
		t.Errorf("nothing set: %v", err)
	}
}

func TestSecretKeyAsDirectoryIsNotShown(t *testing.T) {
	s := config(t)
	s.Dir = "-----BEGIN PRIVATE KEY----- c2VjcmV0"
	if err := s.Boot(); err == nil || strings.Contains(err.Error(), "c2VjcmV0") {
		t.Errorf("Boot returned %v", err)
	}
}

// The files of a certificate may have been saved by any editor, and are read before
// anything is served.
func TestCertificateFiles(t *testing.T) {
	other := httptest.NewTLSServer(nil) // for its certificate
	other.Close()
	pair := other.TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	file := func(name, text string) string {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(texttest.Saved(t, text)["PowerShell"]), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	cert := file("cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})))
	private := file("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))

	s := config(t)
	l, err := s.Sockets.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.ServeTLS(t.Context(), &http.Server{Handler: appHandler}, l, private, private); err == nil ||
		!strings.Contains(err.Error(), private+": tls: failed to find certificate PEM data") {
		t.Errorf("the key for both: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.ServeTLS(ctx, &http.Server{Handler: appHandler}, l, cert, private) }()
	if code, text := get(t, "https://"+l.Addr().String()+"/x"); code != http.StatusOK || text != "host: /x" {
		t.Errorf("%d %s", code, text)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
