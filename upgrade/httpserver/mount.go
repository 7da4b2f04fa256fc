package httpserver

import (
	"cmp"
	"errors"
	"net/http"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// mount puts the API beside the handler of the host, if anybody may use it there.
func (s *Server) mount(srv *http.Server, c httpapi.Config) error {
	prefix := strings.TrimRight(cmp.Or(c.Prefix, httpapi.DefaultPrefix), "/")
	may := c.Authorize
	if may == nil && s.Admin != nil {
		may = func(r *http.Request, _ httpapi.Right) error { return s.Admin(r) }
	}
	if may == nil {
		return nil
	}
	c.Authorize = func(r *http.Request, right httpapi.Right) error {
		if right == httpapi.RightPeer {
			return errors.New("only members ask this, on a port of their own")
		}
		return may(r, right)
	}
	api, err := httpapi.New(c)
	if err != nil {
		return err
	}
	if s.Mux != nil {
		s.Mux.Handle(prefix+"/", api)
		return nil
	}
	r := &router{host: srv.Handler, api: api, roots: []string{prefix + "/system/upgrade", prefix + "/profiles/" + tracking.ProfileName}}
	if r.host == nil {
		r.host = http.DefaultServeMux
	}
	srv.Handler = r
	return nil
}

// A router gives the API its own routes, and the application every other request as it came.
// An http.ServeMux would redirect paths with // or .., and refuse CONNECT and the preface of h2c.
type router struct {
	host, api http.Handler
	roots     []string
}

func (h *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for _, root := range h.roots {
		if rest, below := strings.CutPrefix(r.URL.Path, root); below && (rest == "" || rest[0] == '/') {
			h.api.ServeHTTP(w, r)
			return
		}
	}
	h.host.ServeHTTP(w, r)
}

// Unwrap lets package restart see what kind of handler the application has.
func (h *router) Unwrap() http.Handler { return h.host }
