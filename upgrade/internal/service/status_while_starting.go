package service

import (
	"context"
	"net/http"
	"path"

	"github.com/leaderlast/leaderlast/upgrade"
)

// A starting member waits up to SyncTimeout for the cluster before it serves. Without a quorum that wait always runs
// out, just when an operator needs the status. The command socket therefore accepts early. It reports a lost quorum at
// once, and holds everything else until the server serves.

// A startingUpgrader is the Upgrader of the command socket.
type startingUpgrader struct {
	*upgrade.Orchestrator
	serving <-chan struct{}
}

// Status returns a stale status at once. Any other waits until the server serves, because the engine is not running yet.
func (u startingUpgrader) Status(ctx context.Context) (upgrade.Status, error) {
	select {
	case <-u.serving:
		return u.Orchestrator.Status(ctx)
	default:
	}

	if s, err := u.Orchestrator.Status(ctx); s.Stale {
		return s, err
	}

	select {
	case <-u.serving:
	case <-ctx.Done():
	}
	return u.Orchestrator.Status(ctx)
}

// holdUntil returns a handler that passes requests to next once serving is closed. Those for the status pass at once.
func holdUntil(serving <-chan struct{}, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path.Base(r.URL.Path) != "status" {
			select {
			case <-serving:
			case <-r.Context().Done():
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}
