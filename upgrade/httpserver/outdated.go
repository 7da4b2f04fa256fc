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
// A fleet member does that by default, for all requests except those on usual probe and metrics paths, such as /livez.
// Call RefuseOutdated before the server starts to choose the routes yourself: only those of next are refused then. The
// Health route and the upgrade API are never refused.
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

// isMounted reports whether r is for one of the library's routes that were put in front of the application's handler.
func isMounted(h http.Handler, r *http.Request) bool {
	routes, ok := h.(*router)
	return ok && (routes.isAPIPath(r.URL.Path) || isMounted(routes.app, r))
}
