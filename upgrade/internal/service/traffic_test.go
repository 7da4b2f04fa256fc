package service

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/restart"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

func TestOwnMethodGetsTheMeter(t *testing.T) {
	s, c := new(Service), config(t)
	c.Upgrade.Restart = restart.Exit(restart.ExitConfig{})
	u, err := s.engineConfig(c, "", t.TempDir()+"/upgrades")
	if err != nil {
		t.Fatal(err)
	}
	s.Request("job")(nil)
	if got := u.Restart.Traffic.Take(); u.Restart.Traffic != c.Sockets.Exec().Traffic || got.Routes["job"].Good != 1 {
		t.Errorf("%+v", got)
	}
}

func TestCommandsAndPeersAreNotTraffic(t *testing.T) {
	s, c := new(Service), config(t)
	c.Upgrade.Restart = c.Sockets.Exec()
	meter := c.Upgrade.Restart.Traffic
	c.Upgrade.Restart.Traffic = traffic.New() // the engine would take the Samples first

	starting := struct{ http.ResponseWriter }{httptest.NewRecorder()}
	meter.Serve(s.Peers(), starting, httptest.NewRequest("GET", "/", nil))

	run(t, s, c, func() error { <-t.Context().Done(); return nil })
	root := c.rootCommand()
	root.SetOut(io.Discard)
	root.SetArgs([]string{"upgrade", "status"})
	if code, got := upgradecmd.Execute(t.Context(), root), meter.Take(); code != 0 || got.Reached {
		t.Errorf("exit code %d, %+v", code, got)
	}
}
