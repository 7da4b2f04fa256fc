package httpserver

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// mount adds the upgrade API to s.Mux, or else to the handler of srv. It does nothing unless Admin or c.Authorize is
// set. The routes for members are always refused on this port.
func (s *Server) mount(srv *http.Server, c httpapi.Config) error {
	authorize := c.Authorize
	if authorize == nil && s.Admin != nil {
		authorize = func(r *http.Request, _ httpapi.Right) error { return s.Admin(r) }
	}
	if authorize == nil {
		return nil // the application allows no remote access
	}

	c.Authorize = func(r *http.Request, right httpapi.Right) error {
		if right == httpapi.RightPeer {
			return errors.New("this route is only for members, on their own port")
		}
		return authorize(r, right)
	}
	api, err := httpapi.New(c)
	if err != nil {
		return err
	}

	// A Mux gets the whole API. Otherwise only the upgrade routes are taken from the application's handler.
	prefix := strings.TrimRight(cmp.Or(c.Prefix, httpapi.DefaultPrefix), "/")
	if s.Mux != nil {
		s.Mux.Handle(prefix+"/", api)
		return nil
	}
	srv.Handler = &router{app: handlerOf(srv), api: api, roots: upgradeRoots(prefix)}
	return nil
}

// upgradeRoots returns the paths below which an API with that prefix has its upgrade routes.
func upgradeRoots(prefix string) []string {
	return []string{prefix + "/system/upgrade", prefix + "/profiles/" + runstate.ProfileName}
}

func handlerOf(srv *http.Server) http.Handler {
	if srv.Handler == nil {
		return http.DefaultServeMux
	}
	return srv.Handler
}

// health returns the handler for the path Config.Health, or nil if that is not set.
func (s *Server) health() (http.Handler, error) {
	switch {
	case s.Health == "":
		return nil, nil
	case !strings.HasPrefix(s.Health, "/") || strings.ContainsAny(s.Health, " ?#"):
		return nil, fmt.Errorf("httpserver: Config.Health is %q, but must be a path such as /healthz", s.Health)
	}
	return s.service.Health(), nil
}

// A router sends requests for the library's routes to api, and all others unchanged to app. An http.ServeMux would
// redirect paths with // or .., and refuse CONNECT and the h2c preface.
type router struct {
	app, api http.Handler
	roots    []string // path prefixes that api serves
	exact    string   // an exact path that api serves; may be ""
}

func (h *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h.isAPIPath(r.URL.Path) {
		h.api.ServeHTTP(w, r)
		return
	}
	h.app.ServeHTTP(w, r)
}

// isAPIPath reports whether path is h.exact, one of h.roots, or below one of those.
func (h *router) isAPIPath(path string) bool {
	if h.exact != "" && path == h.exact {
		return true
	}
	for _, root := range h.roots {
		rest, hasPrefix := strings.CutPrefix(path, root)
		endsAtSegment := rest == "" || rest[0] == '/'
		if hasPrefix && endsAtSegment {
			return true
		}
	}
	return false
}

// Unwrap lets package restart see what kind of handler the application has.
func (h *router) Unwrap() http.Handler {
	if inner, ok := h.app.(*router); ok {
		return inner.app
	}
	return h.app
}
