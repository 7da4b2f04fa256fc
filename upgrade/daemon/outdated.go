package daemon

import "net/http"

// RefuseOutdated returns a handler that calls next only while this binary may use the data of its fleet, and otherwise
// responds with 503: see [upgrade.Started.Outdated]. After a start, requests wait up to ten seconds for the fleet's
// first response. Outside a fleet, a running server refuses nothing.
//
// A fleet member does that by default for every attached HTTP server, except on usual probe and metrics paths, such as
// /livez. Call RefuseOutdated before the server starts to choose the routes yourself: only those of next are refused
// then. If next is an [http.ServeMux], the handler of [Server.Health] on it is never refused.
func (s *Server) RefuseOutdated(next http.Handler) http.Handler {
	return s.service.RefuseOutdated(next, nil)
}
