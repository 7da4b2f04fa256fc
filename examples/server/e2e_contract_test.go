package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

const profilePath = "profiles/" + runstate.ProfileName

// certificate creates a self-signed certificate for addr.
func certificate(t testing.TB, addr string) (cert, key string, pool *x509.CertPool) {
	t.Helper()
	host, err := netip.ParseAddrPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "kvd"}, IPAddresses: []net.IP{host.Addr().AsSlice()},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(name, kind string, der []byte) (string, []byte) {
		b := pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name), b
	}
	cert, text := write("cert.pem", "CERTIFICATE", der)
	key, _ = write("key.pem", "PRIVATE KEY", keyDER)
	pool = x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return cert, key, pool
}

// TestContract replays the requests and headers of an existing client, over each protocol that it may use.
func TestContract(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	type protocol struct {
		name  string
		tls   bool
		proto int
	}
	matrix := tiertest.NewMatrix(t, "HTTP2 over TLS")
	for _, c := range []protocol{{"HTTP1", false, 1}, {"HTTP2 over TLS", true, 2}} {
		matrix.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var config kvdConfig
			transport := &http.Transport{ForceAttemptHTTP2: c.proto == 2}
			if c.tls {
				addr := servertest.FreeAddr(t)
				cert, key, pool := certificate(t, addr)
				config.args = []string{"--listen", addr, "--tls-cert", cert, "--tls-key", key}
				transport.TLSClientConfig = &tls.Config{RootCAs: pool}
			}
			config.http = &http.Client{Transport: transport}
			k := startKVD(t, config)
			if got := k.do(http.MethodGet, "info", nil).proto; got != c.proto {
				t.Fatalf("the server speaks HTTP/%d, want %d", got, c.proto)
			}
			s := &contract{kvd: k}
			s.session()
			s.nothing()
			s.staged()
			s.running()
			s.finished()
			s.singleStep()
		})
	}
}

// A contract imitates an existing client.
type contract struct {
	*kvd
	token string
	size  int
}

// as sends a request with the headers of drpcli.
func (c *contract) as(method, path string, header ...string) response {
	c.t.Helper()
	return c.do(method, path, nil, append([]string{"Accept", "application/json", "Cache-Control", "no-store",
		"Authorization", "Bearer " + c.token}, header...)...)
}

// action sends a request that has a content type but no body.
func (c *contract) action(path string) response {
	c.t.Helper()
	return c.as(http.MethodPost, path, "Content-Type", "application/json", "Content-Length", "0")
}

// empty fails the test if the reply has a body.
func (g response) empty(t testing.TB) response {
	t.Helper()
	if len(g.body) > 0 {
		t.Errorf("status %d with a body: %s", g.status, g.body)
	}
	return g
}

func (c *contract) session() {
	t := c.t
	t.Helper()
	var token struct {
		Token string
		Info  map[string]any
	}
	user, password := c.login()
	c.do(http.MethodGet, "users/"+user+"/token", nil).ok(t, http.StatusOK).into(t, &token)
	c.token = token.Token
	c.as(http.MethodGet, "users/"+user+"/token?ttl=7200").ok(t, http.StatusOK).into(t, &token)
	if token.Token == "" || token.Info["version"] != "1.0.0" {
		t.Fatalf("token: %+v", token)
	}
	c.token = token.Token
	var info struct {
		Version  string   `json:"version"`
		Features []string `json:"features"`
		OS       string   `json:"os"`
		Arch     string   `json:"arch"`
	}
	c.as(http.MethodGet, "info").ok(t, http.StatusOK).into(t, &info)
	if !slices.Contains(info.Features, "two-phase-rolling-upgrades") || !slices.Contains(info.Features, "inline-upgrade") || info.OS == "" || info.Arch == "" {
		t.Errorf("info: %+v", info)
	}

	wrong, _ := http.NewRequest(http.MethodGet, c.url, nil)
	wrong.SetBasicAuth(user, password+"x")
	for name, header := range map[string]string{
		"wrong password": wrong.Header.Get("Authorization"), "unknown token": "Bearer tok123", "changed token": "Bearer " + c.token + "x", "none": "",
	} {
		for _, path := range []string{"users/" + user + "/token", "info", "system/upgrade/status", profilePath, "profiles"} {
			g := c.do(http.MethodGet, path, nil, "Authorization", header)
			if g.refused(t, http.StatusUnauthorized, ""); g.header.Get("WWW-Authenticate") == "" {
				t.Errorf("%s at %s: 401 without WWW-Authenticate", name, path)
			}
		}
	}
}

// nothing checks the responses while no release is staged.
func (c *contract) nothing() {
	t := c.t
	t.Helper()
	for _, path := range []string{"system/upgrade/status", profilePath, profilePath + "/params", profilePath + "/params/status"} {
		e := c.as(http.MethodGet, path).refused(t, http.StatusNotFound, "")
		if e.Model != "profiles" || e.Key != runstate.ProfileName || e.Type != "GET" || e.Messages[0] != "Not Found" {
			t.Errorf("%s: %+v", path, e)
		}
		c.as(http.MethodHead, path).empty(t).ok(t, http.StatusNotFound)
	}
	var list []runstate.Profile
	if c.as(http.MethodGet, "profiles").ok(t, http.StatusOK).into(t, &list); len(list) != 0 || list == nil {
		t.Errorf("profiles: %v", list)
	}
	for _, path := range []string{"system/upgrade/run", "system/upgrade/exec"} {
		c.action(path).refused(t, http.StatusNotFound, "NothingStaged")
	}
	for _, path := range []string{"system/upgrade/undo", "system/", "profiles/global", "nothing", "users/admin", profilePath + "/what"} {
		c.as(http.MethodGet, path).refused(t, http.StatusNotFound, "")
	}
	for path, method := range map[string]string{
		"system/upgrade": "GET", "system/upgrade/stage": "PATCH", "system/upgrade/run": "GET", "system/upgrade/exec": "PUT",
		"system/upgrade/status": "POST", "profiles": "POST", profilePath: "DELETE", profilePath + "/params/status": "PUT",
	} {
		g := c.as(method, path)
		if g.refused(t, http.StatusMethodNotAllowed, ""); g.header.Get("Allow") == "" {
			t.Errorf("%s %s: 405 without Allow", method, path)
		}
	}
}

func (c *contract) staged() {
	t := c.t
	t.Helper()
	archive := packed(t, "1.1.0", 2, c.key, nil)
	c.size = len(archive)
	var blob struct {
		Path string
		Size int
	}
	c.upload("system/upgrade/stage", archive).ok(t, http.StatusCreated).into(t, &blob)
	if blob.Path == "" || blob.Size != c.size {
		t.Errorf("blob: %+v, want %d bytes", blob, c.size)
	}

	status := c.as(http.MethodGet, "system/upgrade/status").ok(t, http.StatusOK)
	profile := c.as(http.MethodGet, profilePath).ok(t, http.StatusOK)
	if string(status.body) != string(profile.body) {
		t.Errorf("status and profile differ:\n%s%s", status.body, profile.body)
	}
	var p, listed runstate.Profile
	profile.into(t, &p)
	if p.Name != runstate.ProfileName || p.Params["status"] != "staged" || p.Params["final-state"] != nil {
		t.Errorf("profile: %+v", p)
	}
	if lines, ok := p.Params["transcript"].([]any); !ok || len(lines) == 0 {
		t.Errorf("transcript: %v", p.Params["transcript"])
	}
	list := []runstate.Profile{}
	if c.as(http.MethodGet, "profiles").ok(t, http.StatusOK).into(t, &list); len(list) == 1 {
		listed = list[0]
	}
	if listed.Name != runstate.ProfileName {
		t.Errorf("profiles: %+v", list)
	}
	params := map[string]any{}
	c.as(http.MethodGet, profilePath+"/params").ok(t, http.StatusOK).into(t, &params)
	if len(params) != len(p.Params) {
		t.Errorf("params: %v, want %v", params, p.Params)
	}
	if g := c.as(http.MethodGet, profilePath+"/params/status").ok(t, http.StatusOK); strings.TrimSpace(string(g.body)) != `"staged"` {
		t.Errorf("params/status: %s", g.body)
	}
	c.as(http.MethodGet, profilePath+"/params/color").refused(t, http.StatusNotFound, "NoSuchParam")

	etag := c.as(http.MethodHead, profilePath).empty(t).ok(t, http.StatusOK).header.Get("ETag")
	if etag == "" || etag != profile.header.Get("ETag") {
		t.Errorf("ETag %q by HEAD, %q by GET", etag, profile.header.Get("ETag"))
	}
	c.as(http.MethodGet, profilePath, "If-None-Match", etag).empty(t).ok(t, http.StatusNotModified)
	c.as(http.MethodGet, profilePath, "If-None-Match", `"other"`).ok(t, http.StatusOK)
	c.as(http.MethodGet, profilePath, "If-None-Match", etag, "Prefer", "wait=1").empty(t).ok(t, http.StatusNotModified)
}

// running starts the run beside a client that waits for a change.
func (c *contract) running() {
	t := c.t
	t.Helper()
	etag := c.as(http.MethodHead, profilePath).header.Get("ETag")
	type woken struct {
		response
		err error
		log int
	}
	polled := make(chan woken, 1)
	go func() {
		// Without a wake-up, the response would come after the restart, or be a 304.
		g, err := c.try(t.Context(), http.MethodGet, profilePath, nil, "Authorization", "Bearer "+c.token, "If-None-Match", etag, "Prefer", "wait=60")
		polled <- woken{g, err, c.logged()}
	}()
	from := c.logged()
	first := c.action("system/upgrade/run").empty(t).ok(t, http.StatusAccepted)
	again := c.action("system/upgrade/run").empty(t).ok(t, http.StatusAccepted)
	if id := first.header.Get("Upgrade-Run"); id == "" || id != again.header.Get("Upgrade-Run") {
		t.Errorf("run %q, then run %q", id, again.header.Get("Upgrade-Run"))
	}
	w := <-polled
	if w.err != nil {
		t.Fatalf("the client that waited: %v", w.err)
	}
	var p runstate.Profile
	w.ok(t, http.StatusOK).into(t, &p)
	if p.Params["status"] != "working" || w.header.Get("ETag") == etag || w.header.Get("Preference-Applied") == "" {
		t.Errorf("the client that waited is told %v, %v", p.Params["status"], w.header)
	}
	c.mu.Lock()
	if slices.ContainsFunc(c.lines[from:w.log], func(l string) bool { return strings.Contains(l, "serving:") }) {
		t.Error("the client that waited was told after the restart only")
	}
	c.mu.Unlock()
	whole(t, c.finish("1.1.0"))
}

func (c *contract) finished() {
	t := c.t
	t.Helper()
	var p runstate.Profile
	c.as(http.MethodGet, profilePath).ok(t, http.StatusOK).into(t, &p)
	if p.Params["status"] != "finished" || p.Params["final-state"] == nil || p.Params["working-node"] != c.url {
		b, _ := json.Marshal(p.Params)
		t.Errorf("params: %s", b)
	}
	c.action("system/upgrade/exec").empty(t).ok(t, http.StatusNoContent) // that version is already running
	for range 2 {
		c.as(http.MethodDelete, "system/upgrade/stage").empty(t).ok(t, http.StatusNoContent)
	}
	c.as(http.MethodGet, "system/upgrade/status").refused(t, http.StatusNotFound, "")

	c.upload("system/upgrade/stage", packed(t, "1.2.0", 3, c.key, nil)).ok(t, http.StatusCreated)
	c.action("system/upgrade/exec").empty(t).ok(t, http.StatusAccepted)
	whole(t, c.finish("1.2.0"))
	c.action("system/upgrade/exec").empty(t).ok(t, http.StatusNoContent)
}

// singleStep uploads and starts in one request. The complete response must arrive before the restart, by which time the
// connection must have been asked to close.
func (c *contract) singleStep() {
	t := c.t
	t.Helper()
	archive := packed(t, "1.3.0", 4, c.key, nil)
	from := c.logged()
	var blob struct {
		Path string
		Size int
	}
	c.upload("system/upgrade", archive).ok(t, http.StatusCreated).into(t, &blob)
	if blob.Path == "" || blob.Size != len(archive) {
		t.Errorf("blob: %+v, want %d bytes", blob, len(archive))
	}
	c.mu.Lock()
	if slices.ContainsFunc(c.lines[from:], func(l string) bool { return strings.Contains(l, "serving:") }) {
		t.Error("the reply came after the restart")
	}
	c.mu.Unlock()
	c.await(from, "serving:")
	whole(t, c.finish("1.3.0"))
}

// During an upgrade, each response is complete, and comes entirely from the old or the new binary.
func TestEveryAnswerIsWhole(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	k := startKVD(t, kvdConfig{})
	ctx, stop := context.WithCancel(t.Context())
	type outcome struct {
		versions []string
		err      error
	}
	done := make(chan outcome, 4)
	for i := range cap(done) {
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: i%2 == 0}}
		caller := &kvd{t: t, url: k.url, data: k.data, http: client}
		go func() {
			defer client.CloseIdleConnections()
			var o outcome
			for last := false; !last && o.err == nil; {
				last = ctx.Err() != nil // one request begins after the upgrade, however slow the client
				g, err := caller.try(t.Context(), http.MethodGet, "info", nil)
				if t.Context().Err() != nil {
					break
				}
				var info serverInfo
				if err == nil {
					err = json.Unmarshal(g.body, &info)
				}
				if err == nil && g.status != http.StatusOK {
					err = fmt.Errorf("status %d", g.status)
				}
				o.err = err
				if err == nil && (len(o.versions) == 0 || o.versions[len(o.versions)-1] != info.Version) {
					o.versions = append(o.versions, info.Version)
				}
			}
			done <- o
		}()
	}
	k.upgrade("1.1.0", 2)
	stop()
	for range cap(done) {
		o := <-done
		if o.err != nil {
			t.Errorf("a request failed: %v", o.err)
		}
		if !slices.Equal(o.versions, []string{"1.0.0", "1.1.0"}) {
			t.Errorf("a client saw the versions %q", o.versions)
		}
	}
}
