package service

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// certified returns a certificate of a new CA.
func certified(t *testing.T) *tls.Config {
	t.Helper()
	ca, err := democerts.New()
	if err != nil {
		t.Fatal(err)
	}
	c, err := ca.TLS("m1")
	if err != nil {
		t.Fatal(err)
	}
	c.ServerName = "localhost" // tests listen on other loopback addresses
	return c
}

func freeAddr(t *testing.T) string {
	l := proctest.Listen(t)
	freeport.Release(l)
	return l.Addr().String()
}

func servePeers(t *testing.T, c *Config, certs *tls.Config) (*Service, cluster.Member) {
	t.Helper()
	s, addr := new(Service), freeAddr(t)
	if err := s.ServePeers(c, &c.Upgrade, addr, certs); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.peerServer.Close() })
	return s, cluster.Member{ID: "m1", Addr: "https://" + addr, Voter: true}
}

func status(client *http.Client, url string) (int, error) {
	res, err := client.Get(url)
	if err != nil {
		return 0, err
	}
	return res.StatusCode, res.Body.Close()
}

func TestServePeersAdmitsOnlyMembers(t *testing.T) {
	own, foreign := certified(t), certified(t)
	chooses := func(chosen *tls.Config) func(*tls.Config) {
		return func(c *tls.Config) {
			c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return chosen, nil }
		}
	}
	lax := &tls.Config{Certificates: own.Certificates, RootCAs: foreign.RootCAs}
	for name, change := range map[string]func(*tls.Config){
		"default":            func(*tls.Config) {},
		"any certificate":    func(c *tls.Config) { c.ClientAuth = tls.RequireAnyClientCert },
		"optional":           func(c *tls.Config) { c.ClientAuth = tls.VerifyClientCertIfGiven },
		"shared with gRPC":   func(c *tls.Config) { c.NextProtos = []string{"h2"} },
		"config for client":  chooses(lax),
		"no config returned": chooses(nil),
	} {
		c, certs := config(t), own.Clone()
		change(certs)
		before := certs.Clone()
		_, m := servePeers(t, c, certs)
		if code, err := status(c.Upgrade.PeerClient, m.Addr); code != http.StatusServiceUnavailable {
			t.Errorf("%s: a member gets %d, %v", name, code, err)
		}
		for _, cert := range []tls.Certificate{{}, foreign.Certificates[0]} {
			other := own.Clone()
			other.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
			if code, err := status(peerClient(other, certfile.SourceOf(other)), m.Addr); err == nil {
				t.Errorf("%s: a client with %d foreign certificates gets %d", name, len(cert.Certificate), code)
			}
		}
		if certs.ClientAuth != before.ClientAuth || len(certs.NextProtos) != len(before.NextProtos) ||
			certs.ClientCAs != nil || lax.ClientCAs != nil {
			t.Errorf("%s: the caller's config was changed", name)
		}
	}
}

// A refused call leaves the port free and PeerClient unchanged.
func TestServePeersRefusals(t *testing.T) {
	own, addr := certified(t), freeAddr(t)
	s, c := new(Service), config(t)
	refused := func(addr string, certs *tls.Config, want string) error {
		t.Helper()
		before := c.Upgrade.PeerClient
		err := s.ServePeers(c, &c.Upgrade, addr, certs)
		if err == nil || !strings.Contains(err.Error(), want) || c.Upgrade.PeerClient != before {
			t.Fatalf("got %v, want %q and the same PeerClient", err, want)
		}
		return err
	}
	get := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &own.Certificates[0], nil }
	for want, certs := range map[string]*tls.Config{
		"set RootCAs":          nil,
		"RootCAs":              {Certificates: own.Certificates, ClientCAs: own.RootCAs},
		"is empty":             {RootCAs: x509.NewCertPool(), Certificates: own.Certificates},
		"no private key":       {RootCAs: own.RootCAs, Certificates: []tls.Certificate{{}}},
		"Certificates":         {RootCAs: own.RootCAs},
		"GetClientCertificate": {RootCAs: own.RootCAs, GetCertificate: get},
		"InsecureSkipVerify":   {RootCAs: own.RootCAs, Certificates: own.Certificates, InsecureSkipVerify: true},
	} {
		if err := refused(addr, certs, want); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("%v does not wrap fs.ErrInvalid", err)
		}
	}
	refused("", own, "no address")
	refused(proctest.Listen(t).Addr().String(), own, "listen")
	c.Fleet = func() upgrade.Fleet { return struct{ upgrade.Fleet }{} }
	refused(addr, own, "Fleet")
	c.Fleet, c.Upgrade.PeerClient = nil, new(http.Client)
	refused(addr, own, "PeerClient")
	c.Upgrade.PeerClient = nil
	if err := s.ServePeers(c, &c.Upgrade, addr, own); err != nil {
		t.Fatal(err)
	}
	defer s.peerServer.Close()
	refused(freeAddr(t), own, "only once")

	s, c = new(Service), config(t)
	run(t, s, c, func() error { <-t.Context().Done(); return nil })
	refused(freeAddr(t), own, "already started")
}

func TestPeerClientReachesOnlyMembers(t *testing.T) {
	own := certified(t)
	serve := func(certs *tls.Config) string {
		srv := httptest.NewUnstartedServer(http.RedirectHandler("/elsewhere", http.StatusFound))
		srv.TLS, srv.Config.ErrorLog = certs, hclog.NewNullLogger().StandardLogger(nil)
		srv.StartTLS()
		t.Cleanup(srv.Close)
		return srv.Listener.Addr().String()
	}
	client, member := peerClient(own, certfile.SourceOf(own)), serve(own)
	if code, err := status(client, "https://"+member); code != http.StatusFound {
		t.Errorf("a redirect: %d, %v", code, err)
	}
	if code, err := status(client, "http://"+member); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("without TLS: %d, %v", code, err)
	}
	var untrusted *tls.CertificateVerificationError
	if code, err := status(client, "https://"+serve(certified(t))); !errors.As(err, &untrusted) {
		t.Errorf("another CA: %d, %v", code, err)
	}
}

func TestServePeersRotatesCertificates(t *testing.T) {
	own, c := certified(t), config(t)
	good, bad := &own.Certificates[0], &certified(t).Certificates[0]
	var server, client atomic.Pointer[tls.Certificate]
	own.Certificates = nil
	own.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return server.Load(), nil }
	own.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return client.Load(), nil }
	_, m := servePeers(t, c, own)
	for i, pair := range [][2]*tls.Certificate{{bad, good}, {good, bad}, {good, good}} {
		server.Store(pair[0])
		client.Store(pair[1])
		if _, err := status(c.Upgrade.PeerClient, m.Addr); (err == nil) != (pair[0] == pair[1]) {
			t.Errorf("step %d: %v", i, err)
		}
	}
}

// The certificate check fails a handshake, which canary analysis must not take for a client that was dropped.
func TestPeerPortIsNotTraffic(t *testing.T) {
	own, c := certified(t), config(t)
	var log strings.Builder
	c.Upgrade.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
	s, m := servePeers(t, c, own)
	cert, err := peer.NewClient(c.Upgrade.PeerClient, "").Certificate(t.Context(), m, 0)
	if err != nil || !cert.Until.Equal(own.Certificates[0].Leaf.NotAfter) {
		t.Errorf("the certificate check: %v, %v", cert, err)
	}
	if _, err := status(c.Upgrade.PeerClient, m.Addr); err != nil {
		t.Error(err)
	}
	if err := s.peerServer.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := c.Sockets.Exec().Traffic.Take(); got.Dropped != 0 || got.Reached || len(got.Routes) > 0 || log.Len() > 0 {
		t.Errorf("traffic %+v, log %q", got, &log)
	}
}

func TestCertificateCheckSendsServerName(t *testing.T) {
	own, c := certified(t), config(t)
	cert := &own.Certificates[0]
	own.Certificates = nil
	own.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert, nil }
	own.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		return map[string]*tls.Certificate{own.ServerName: cert}[hello.ServerName], nil
	}
	_, m := servePeers(t, c, own)
	got, err := peer.NewClient(c.Upgrade.PeerClient, "").Certificate(t.Context(), m, 0)
	if err != nil || !got.Until.Equal(cert.Leaf.NotAfter) {
		t.Errorf("%v, %v", got, err)
	}
}

func TestPeerPortClosesWithRun(t *testing.T) {
	c, shut := config(t), make(chan struct{})
	s, m := servePeers(t, c, certified(t))
	probe := upgrade.PeerProbe(c.Upgrade.PeerClient, "")
	c.Upgrade.Cluster = &cluster.Static{Local: m}
	ended := run(t, s, c, func() error { <-shut; return nil })
	if code, err := status(c.Upgrade.PeerClient, m.Addr+upgrade.DefaultPeerPath+"/report"); code != http.StatusOK {
		t.Errorf("while it runs: %d, %v", code, err)
	}
	close(shut)
	<-ended
	var closed *net.OpError
	if _, err := probe(t.Context(), m); !errors.As(err, &closed) {
		t.Errorf("after Run: %v", err)
	}
}

// A request on a connection that a drain has frozen would be reported as work that the restart has cut.
func TestPeerClientKeepsNoConnection(t *testing.T) {
	c := config(t)
	_, m := servePeers(t, c, certified(t))
	res, err := c.Upgrade.PeerClient.Get(m.Addr)
	if err != nil {
		t.Fatal(err)
	}
	if res.Body.Close(); !res.Close {
		t.Error("the connection stays open")
	}
}

// A drained member answers probes until its stop or restart begins, and again if the restart is called off.
func TestPeerPortAnswersWhileDrained(t *testing.T) {
	tiertest.Slow(t)
	for _, step := range []string{"stop", "restart", "restart after the application's own drain"} {
		c := config(t)
		s, m := servePeers(t, c, certified(t))
		probe := func(timeout time.Duration) error {
			_, err := status(&http.Client{Transport: c.Upgrade.PeerClient.Transport, Timeout: timeout}, m.Addr)
			return err
		}
		u := upgrade.Config{Drain: c.Sockets.Drain, Stop: func(context.Context) error { return probe(time.Second / 5) }}
		u.Restart.Restart = func(context.Context, string) error { return probe(time.Second / 5) }
		if strings.HasSuffix(step, "own drain") {
			u.Drain = func(context.Context) (func(), error) { return nil, nil }
		}
		s.answerWhileDrained(&u)
		undo, err := u.Drain(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if err := probe(time.Minute); err != nil {
			t.Fatalf("before the %s: %v", step, err)
		}
		if step == "stop" {
			err = u.Stop(t.Context())
		} else {
			err = u.Restart.Restart(t.Context(), "")
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("in the %s: %v, want a probe that waits for the next binary", step, err)
		}
		undo()
		if err := probe(time.Minute); err != nil {
			t.Errorf("after the %s was called off: %v", step, err)
		}
	}
}

// A certificate that none of the member's CAs has signed is logged, and never prevents the start.
func TestServePeersWarnsOfOwnCertificate(t *testing.T) {
	own, foreign := certified(t), certified(t).RootCAs
	for name, c := range map[string]struct {
		roots, clients *x509.CertPool
		warns          bool
	}{
		"right CA":          {own.RootCAs, nil, false},
		"wrong CA":          {foreign, nil, true},
		"wrong CA in both":  {foreign, foreign, true},
		"only in RootCAs":   {own.RootCAs, foreign, false},
		"only in ClientCAs": {foreign, own.RootCAs, false},
	} {
		var log strings.Builder
		server := config(t)
		server.Upgrade.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
		servePeers(t, server, &tls.Config{Certificates: own.Certificates, RootCAs: c.roots, ClientCAs: c.clients})
		if strings.Contains(log.String(), "unknown authority") != c.warns {
			t.Errorf("%s: log %q", name, &log)
		}
	}
}

func TestRestartRereadsThePeersTLSFiles(t *testing.T) {
	tiertest.Slow(t)
	ca, err := democerts.New()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := ca.Write(dir, "m1"); err != nil {
		t.Fatal(err)
	}
	keyFile := filepath.Join(dir, democerts.KeyFile)
	certs, err := raftnode.LoadTLS(filepath.Join(dir, democerts.CAFile), filepath.Join(dir, democerts.CertFile), keyFile)
	if err != nil {
		t.Fatal(err)
	}
	c := config(t)
	s, _ := servePeers(t, c, certs)
	run(t, s, c, func() error { <-t.Context().Done(); return nil })

	if err := os.Remove(keyFile); err != nil {
		t.Fatal(err)
	}
	_, err = s.Orchestrator().Restart(t.Context(), api.RestartOptions{})
	if err == nil || !strings.Contains(err.Error(), keyFile) {
		t.Errorf("got %v, want a refusal that names the key file", err)
	}
}

func TestServePeersFollowsItsFiles(t *testing.T) {
	tiertest.Slow(t)
	ca := certtest.NewAuthority(t, time.Hour)
	files := certtest.FilesIn(t.TempDir())
	forAnyLoopback := func(c *x509.Certificate) { c.DNSNames = []string{"localhost"} }
	ca.Issue(files, forAnyLoopback)
	certs, err := raftnode.LoadTLS(files.CA, files.Cert, files.Key)
	noError(t, err)
	certs.ServerName = "localhost"

	// The member calls itself, so it sees its certificate from both sides.
	var seen []*x509.Certificate
	var mu sync.Mutex
	certs.VerifyConnection = func(state tls.ConnectionState) error {
		mu.Lock()
		defer mu.Unlock()
		seen = append(seen, state.PeerCertificates[0])
		return nil
	}
	c := config(t)
	s, self := servePeers(t, c, certs)
	run(t, s, c, func() error { <-t.Context().Done(); return nil })

	renewed := ca.Issue(files, forAnyLoopback)
	_, err = s.Orchestrator().Check(t.Context(), api.CheckOptions{})
	noError(t, err)
	ca.Issue(files)
	_, err = s.Orchestrator().Restart(t.Context(), api.RestartOptions{})
	if err == nil || !strings.Contains(err.Error(), "localhost") {
		t.Errorf("got %v, want a refusal that names the host", err)
	}

	_, err = status(c.Upgrade.PeerClient, self.Addr)
	noError(t, err)
	mu.Lock()
	defer mu.Unlock()
	if len(seen) != 2 || !seen[0].Equal(renewed) || !seen[1].Equal(renewed) {
		t.Errorf("the renewed certificate is not in use on both sides, in %d handshakes", len(seen))
	}
}
