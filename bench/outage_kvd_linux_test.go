package bench

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// versions are installed alternately. The counters of their archives keep increasing.
var versions = [2]string{"1.0.0", "1.1.0"}

// A kit holds the fixtures that all runs share: both versions, a key and a certificate.
type kit struct {
	dir   string
	addr  string // used by one server at a time; stays free while the server is down
	key   archive.PrivateKey
	roots *x509.CertPool
}

func (k *kit) binary(version string) string { return filepath.Join(k.dir, version) }
func (k *kit) cert() string                 { return filepath.Join(k.dir, "server.crt") }
func (k *kit) certKey() string              { return filepath.Join(k.dir, "server.key") }
func (k *kit) public() string               { return filepath.Join(k.dir, "release.pub") }

func newKit(b *testing.B) *kit {
	b.Helper()
	l := proctest.Listen(b)
	freeport.Release(l)
	k := &kit{dir: b.TempDir(), addr: l.Addr().String()}
	for _, version := range versions {
		for name, pkg := range map[string]string{"kvd": "./examples/server", "kvctl": "./examples/server/kvctl"} {
			cmd := exec.CommandContext(b.Context(), "go", "build", "-buildvcs=false", "-ldflags", "-s -w -X main.version="+version,
				"-o", filepath.Join(k.binary(version), name), pkg)
			cmd.Dir = ".."
			if out, err := cmd.CombinedOutput(); err != nil {
				b.Fatalf("build %s: %v\n%s", name, err, out)
			}
		}
	}
	err := k.certify()
	if err == nil {
		k.key, err = archive.GenerateKey()
	}
	if err == nil {
		err = os.WriteFile(k.public(), []byte(k.key.Public().Text()), 0o600)
	}
	if err != nil {
		b.Fatal(err)
	}
	return k
}

// certify makes a certificate for the address of the servers.
func (k *kit) certify() error {
	at, err := netip.ParseAddrPort(k.addr)
	if err != nil {
		return err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{at.Addr().AsSlice()}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	if err != nil {
		return err
	}
	if c, err = x509.ParseCertificate(der); err != nil {
		return err
	}
	k.roots = x509.NewCertPool()
	k.roots.AddCert(c)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(k.cert(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600),
		os.WriteFile(k.certKey(), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
}

// pack writes a signed archive of a version to path.
func (k *kit) pack(path, version string, counter uint64) error {
	c := archive.PackConfig{Manifest: archive.Manifest{Product: "kvd", Version: version, Counter: counter}, Stored: true}
	for _, name := range []string{"kvd", "kvctl"} {
		c.Files = append(c.Files, archive.PackFile{
			Name: "bin/" + runtime.GOOS + "/" + runtime.GOARCH + "/" + name, Path: filepath.Join(k.binary(version), name),
		})
	}
	var unsigned bytes.Buffer
	if _, err := archive.Pack(&unsigned, c); err != nil {
		return err
	}
	out, err := os.Create(path)
	if err != nil {
		return err
	}
	err = archive.Sign(out, bytes.NewReader(unsigned.Bytes()), int64(unsigned.Len()), k.key, "")
	return errors.Join(err, out.Close())
}

// A kvd is the demo's server, as a process.
type kvd struct {
	caller
	kit     *kit
	dir     string
	h2      bool
	restart string        // value of --restart
	ended   chan struct{} // closed when the started process has exited
	api     *httpapi.Client
}

// install puts the first version into dir.
func (k *kit) install(dir string, h2 bool, restart string) (*kvd, error) {
	for _, name := range []string{"kvd", "kvctl"} {
		f, err := os.Open(filepath.Join(k.binary(versions[0]), name))
		if err != nil {
			return nil, err
		}
		err = writeFile(filepath.Join(dir, "installed", name), f)
		f.Close()
		if err != nil {
			return nil, err
		}
	}
	return &kvd{kit: k, dir: dir, h2: h2, restart: restart}, nil
}

func (v *kvd) data() string { return filepath.Join(v.dir, "data") }

// mark returns an environment entry that all processes of this server have.
func (v *kvd) mark() string { return "LEADERLAST_BENCH_SERVER=" + v.dir }

// start starts the server, and returns how long it took until it answered.
func (v *kvd) start(ctx context.Context) (time.Duration, error) {
	if err := os.RemoveAll(filepath.Join(v.data(), "url")); err != nil {
		return 0, err
	}
	log, err := os.OpenFile(filepath.Join(v.dir, "kvd.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	args := []string{"serve", "--data", v.data(), "--listen", v.kit.addr, "--upgrade-key", v.kit.public(), "--min-healthy", "100ms", "--restart", v.restart}
	if v.h2 {
		args = append(args, "--tls-cert", v.kit.cert(), "--tls-key", v.kit.certKey())
	}
	cmd, ended := exec.Command(filepath.Join(v.dir, "installed", "kvd"), args...), make(chan struct{})
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.Env = v.dir, log, log, append(os.Environ(), v.mark())
	begun := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	v.ended = ended
	go func() { defer close(ended); cmd.Wait() }()
	for {
		if v.discover() == nil {
			return time.Since(begun), v.connect()
		}
		select {
		case <-v.ended:
			return 0, fmt.Errorf("kvd ended: %s", v.log())
		case <-time.After(time.Millisecond):
			if time.Since(begun) > patience {
				return 0, fmt.Errorf("kvd does not answer: %s", v.log())
			}
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		}
	}
}

// discover finds the server through the files in its data directory, and sends it one request.
func (v *kvd) discover() error {
	url, err := os.ReadFile(filepath.Join(v.data(), "url"))
	if err != nil {
		return err
	}
	users, err := os.ReadFile(filepath.Join(v.data(), "users"))
	if err != nil {
		return err
	}
	v.url = strings.TrimSpace(string(url))
	v.user, v.password, _ = strings.Cut(strings.TrimSpace(string(users)), ":")
	req, err := http.NewRequest(http.MethodGet, v.url+"/api/v3/info", nil)
	if err != nil {
		return err
	}
	req.SetBasicAuth(v.user, v.password)
	res, err := v.operator().Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return errors.New(res.Status)
	}
	_, err = io.Copy(io.Discard, res.Body)
	return err
}

// operator returns a client without keep-alives. An idle connection would delay a restart by up to LameDuck.
func (v *kvd) operator() *http.Client {
	return &http.Client{Timeout: patience, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: v.kit.roots},
	}}
}

func (v *kvd) connect() (err error) {
	v.api, err = httpapi.NewClient(httpapi.ClientConfig{
		Servers: []string{v.url}, HTTP: v.operator(), Auth: httpapi.BasicAuth(v.user, v.password), Retries: -1,
	})
	return err
}

// upgrade installs the archive at path, and returns the final status.
func (v *kvd) upgrade(ctx context.Context, path string) (*upgrade.Status, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if _, err := v.api.Stage(ctx, f, info.Size(), httpapi.UploadOptions{}); err != nil {
		return nil, err
	}
	// Every second upgrade goes back to the older version.
	run, err := v.api.Run(ctx, upgrade.StartOptions{Skip: []string{api.CheckOlder}})
	if err != nil {
		return nil, err
	}
	for {
		s, err := v.api.Status(ctx)
		switch {
		case err != nil:
			return nil, err
		case s.Run == nil || s.Run.ID != run:
			return nil, fmt.Errorf("run %s is gone", run)
		case s.Status == "failed":
			return nil, fmt.Errorf("run %s: %s", run, *s.FinalState)
		case s.Status == "finished":
			return &s, nil
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// stop stops the server gracefully.
func (v *kvd) stop() {
	if v.ended == nil {
		return
	}
	for _, p := range proctest.Marked(v.mark()) {
		p.Signal(os.Interrupt)
	}
	for begun := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		left := proctest.Marked(v.mark())
		if len(left) == 0 {
			break
		}
		for _, p := range left {
			if time.Since(begun) > patience {
				p.Kill()
			}
		}
	}
	<-v.ended
}

func (v *kvd) log() string {
	b, _ := os.ReadFile(filepath.Join(v.dir, "kvd.log"))
	return string(b[max(0, len(b)-4096):])
}
