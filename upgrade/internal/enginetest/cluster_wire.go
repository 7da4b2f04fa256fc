package enginetest

import (
	"net/http"
	"net/http/httptest"
	"syscall"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// ErrUnreachable is the error of a request to a member that is down.
var ErrUnreachable error = syscall.ECONNREFUSED

// A clusterWire carries the requests between the members of a Cluster.
type clusterWire struct{ f *Cluster }

func (w clusterWire) RoundTrip(r *http.Request) (*http.Response, error) {
	p := w.f.At(r.URL.Host)
	if p == nil || p.isDead() {
		return nil, ErrUnreachable
	}
	return Deliver(p.api, r), nil
}

// NewAPI returns the upgrade API of o, which admits every caller.
func NewAPI(o *upgrade.Orchestrator) (http.Handler, error) {
	admit := func(*http.Request, httpapi.Right) error { return nil }
	return httpapi.New(httpapi.Config{Upgrader: o, Authorize: admit})
}

// Deliver calls handler for a client's request, and returns the whole response. It uses no sockets, so it works in a
// synctest bubble.
func Deliver(handler http.Handler, r *http.Request) *http.Response {
	answer := httptest.NewRecorder()
	handler.ServeHTTP(answer, r.Clone(r.Context()))
	resp := answer.Result()
	resp.Request = r
	return resp
}
