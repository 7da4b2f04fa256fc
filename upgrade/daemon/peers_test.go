package daemon

import (
	"context"
	"net/http"
	"testing"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// The peer port answers before clients are accepted, and serves only the routes for members.
func TestServePeers(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := democerts.New()
	must(err)
	certs, err := ca.TLS("m1")
	must(err)
	certs.ServerName = "localhost"
	s, l := booted(t), proctest.Listen(t)
	s.Sockets, err = restart.New(restart.Config{AcceptWhenReady: true}) // as Boot does
	must(err)
	freeport.Release(l)
	must(s.ServePeers(l.Addr().String(), certs))
	ask := func(path string, want int) {
		res, err := s.Upgrade.PeerClient.Get("https://" + l.Addr().String() + path)
		must(err)
		if res.Body.Close(); res.StatusCode != want {
			t.Errorf("%s: %s, want %d", path, res.Status, want)
		}
	}
	ask(upgrade.DefaultPeerPath+"/report", http.StatusServiceUnavailable)
	ctx, cancel := context.WithCancel(t.Context())
	s.Serving = func() error {
		defer cancel()
		ask(upgrade.DefaultPeerPath+"/report", http.StatusOK)
		ask("/api/v3/system/upgrade/status", http.StatusForbidden)
		return nil
	}
	must(s.Run(ctx))
}
