package httpserver

import (
	"net/http"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// RefuseOutdated returns a handler that calls next only while this binary may use the data of its fleet, and otherwise
// responds with 503: see [upgrade.Started.Outdated]. After a start, requests wait up to ten seconds for the fleet's
// first response. Outside a fleet, a running server refuses nothing.
//
// The Health route and the upgrade API are never refused. Leave your own liveness and metrics routes outside of next.
func (s *Server) RefuseOutdated(next http.Handler) http.Handler {
	return s.service.RefuseOutdated(next, s.isUpgradeRouteOnMux)
}

// isUpgradeRouteOnMux reports whether r is for the upgrade API on s.Mux. The API's prefix alone does not show that,
// because an outer router may send other paths below it to the application.
func (s *Server) isUpgradeRouteOnMux(r *http.Request) bool {
	if s.Mux == nil {
		return false
	}
	handler, pattern := s.Mux.Handler(r)
	if _, isAPI := handler.(*httpapi.Handler); !isAPI {
		return false
	}

	routes := router{roots: upgradeRoots(strings.TrimSuffix(pattern, "/"))}
	return routes.isAPIPath(r.URL.Path)
}
