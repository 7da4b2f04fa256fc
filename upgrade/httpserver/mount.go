package httpserver

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// mount puts the API beside the handler of the host, if anybody may use it there.
func (s *Server) mount(srv *http.Server, c httpapi.Config) error {
	prefix := strings.TrimRight(cmp.Or(c.Prefix, httpapi.DefaultPrefix), "/")
	authorize := c.Authorize
	if authorize == nil && s.Admin != nil {
		authorize = func(r *http.Request, _ httpapi.Right) error { return s.Admin(r) }
	}
	if authorize == nil {
		return nil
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
	if s.Mux != nil {
		s.Mux.Handle(prefix+"/", api)
		return nil
	}
	roots := []string{prefix + "/system/upgrade", prefix + "/profiles/" + tracking.ProfileName}
	srv.Handler = &router{app: handlerOf(srv), api: api, roots: roots}
	return nil
}

func handlerOf(srv *http.Server) http.Handler {
	if srv.Handler == nil {
		return http.DefaultServeMux
	}
	return srv.Handler
}

// health returns the handler of the route Health; nil if there is none.
func (s *Server) health() (http.Handler, error) {
	switch {
	case s.Health == "":
		return nil, nil
	case !strings.HasPrefix(s.Health, "/") || strings.ContainsAny(s.Health, " ?#"):
		return nil, fmt.Errorf("httpserver: Config.Health is %q, but must be a path such as /healthz", s.Health)
	}
	return s.service.Health(), nil
}

// A router gives the API its own routes, and the application every other request as it came.
// An http.ServeMux would redirect paths with // or .., and refuse CONNECT and the preface of h2c.
type router struct {
	app, api http.Handler
	roots    []string // of the routes of api
	exact    string   // one more of them; may be ""
}

func (h *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h.exact != "" && r.URL.Path == h.exact {
		h.api.ServeHTTP(w, r)
		return
	}
	for _, root := range h.roots {
		if rest, below := strings.CutPrefix(r.URL.Path, root); below && (rest == "" || rest[0] == '/') {
			h.api.ServeHTTP(w, r)
			return
		}
	}
	h.app.ServeHTTP(w, r)
}

// Unwrap lets package restart see what kind of handler the application has.
func (h *router) Unwrap() http.Handler {
	if inner, ok := h.app.(*router); ok {
		return inner.app
	}
	return h.app
}
