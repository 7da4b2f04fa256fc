package httpserver

import (
	"testing"

	"github.com/hashicorp/go-hclog"
)

// A transport boots the server. A later Boot of the application must neither count a second start, nor replace the
// sockets.
func TestClusterSlotBootsOnce(t *testing.T) {
	s := &Server{Config: Config{Product: "hello", Version: "1.0.0", Dir: t.TempDir()}}
	s.Upgrade.Logger = hclog.NewNullLogger()
	if _, err := s.ClusterSlot(); err != nil || s.Started == nil {
		t.Fatalf("the server has not booted: %v", err)
	}

	started, sockets := s.Started, s.Sockets
	if err := s.Boot(); err != nil || s.Started != started || s.Sockets != sockets {
		t.Errorf("the server has booted again: %v", err)
	}
}
