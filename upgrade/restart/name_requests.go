package restart

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// Errors and warnings reach the status, the record and webhooks. A path may hold a secret, and an address identifies a
// person, so those texts name only routes and this server's own addresses. The local log has the rest.

// A target is what a client has requested.
type target struct {
	method, host, path, rawPath string

	pattern string         // the router's, once the response has begun
	mux     *http.ServeMux // the application's router, unless that has another type or is hidden by middleware
}

// route returns the method and the router's pattern of t, or only the method.
func (t target) route() string {
	pattern := cmp.Or(t.pattern, t.lookUpPattern())
	if words := strings.Fields(pattern); len(words) > 1 { // the pattern begins with a method
		pattern = words[1]
	}
	return strings.TrimSpace(traffic.KnownMethod(t.method) + " " + pattern)
}

// lookUpPattern asks the router for the pattern of t. The request's own field cannot be read while its handler runs.
func (t target) lookUpPattern() string {
	if t.mux == nil {
		return ""
	}

	r := &http.Request{Method: t.method, Host: t.host, URL: &url.URL{Path: t.path, RawPath: t.rawPath}}
	handler, pattern := t.mux.Handler(r)
	if reflect.TypeOf(handler) == reflect.TypeOf(http.RedirectHandler("", 0)) {
		return "" // for a redirect, ServeMux may return the path
	}
	return pattern
}

// request returns t as a pendingRequest of the given age.
func (t target) request(age time.Duration) pendingRequest {
	path := cmp.Or(t.path, t.host) // CONNECT has only a host
	return pendingRequest{Method: t.method, Path: path, Age: age, target: t}
}

func describeRequests(list []pendingRequest) string {
	return joinFirst(list, func(r pendingRequest) string {
		return fmt.Sprintf("%s (%v)", r.route(), r.Age.Round(time.Millisecond))
	})
}

// route is the name of r in messages. An application may have created r, which then has no target.
func (r pendingRequest) route() string {
	r.target.method = r.Method
	return r.target.route()
}

// describePorts names the addresses at which the server has accepted the connections in list.
func describePorts(list []*tracker) string {
	var ports []string
	for _, t := range list {
		if t.raw != nil {
			ports = append(ports, fmt.Sprintf("to %v", t.raw.LocalAddr()))
		}
	}
	slices.Sort(ports)
	return joinFirst(slices.Compact(ports), func(port string) string { return port })
}

// logClients logs the paths of the oldest requests, and the addresses of the oldest connections, that delay a restart.
func (s *Sockets) logClients(requests []pendingRequest, conns []*tracker) {
	conns = slices.DeleteFunc(slices.Clone(conns), func(t *tracker) bool { return t.raw == nil })
	if len(requests) == 0 && len(conns) == 0 {
		return
	}
	slices.SortStableFunc(conns, func(a, b *tracker) int { return cmp.Compare(a.accepted, b.accepted) })

	paths := joinFirst(requests, func(r pendingRequest) string { return fmt.Sprintf("%.200q", r.Method+" "+r.Path) })
	clients := joinFirst(conns, func(t *tracker) string {
		if from, ok := t.raw.RemoteAddr().(*net.TCPAddr); ok {
			return fmt.Sprintf("from %v to %v", from, t.raw.LocalAddr())
		}
		return fmt.Sprintf("to %v", t.raw.LocalAddr())
	})
	s.config().Logger.Warn("restart: these clients delay a restart "+secret.LogOnly, "requests", paths, "clients", clients)
}
