package httpserver

import "net/http"

// RefuseOutdated returns a handler that calls next only while this binary may use the data of its fleet, and otherwise
// responds with 503: see [upgrade.Started.Outdated]. After a start, requests wait up to ten seconds for the fleet's
// first response. Outside a fleet, a running server refuses nothing.
//
// The Health route and the upgrade API are never refused. Leave your own liveness and metrics routes outside of next.
func (s *Server) RefuseOutdated(next http.Handler) http.Handler {
	return s.service.RefuseOutdated(next, func() *http.ServeMux { return s.Mux })
}
