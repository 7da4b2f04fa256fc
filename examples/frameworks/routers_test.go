package frameworks

import (
	"net/http"
	"strings"
	"testing"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	"github.com/gorilla/mux"
	"github.com/labstack/echo/v4"
)

// stream flushes, so the pattern must be known before the handler returns.
func stream(w http.ResponseWriter, _ *http.Request) { w.(http.Flusher).Flush() }

func withChi() http.Handler {
	router := chi.NewRouter()
	router.Route("/users", func(users chi.Router) {
		users.HandleFunc("/{name}", stream)
		users.Route("/{name}/posts", func(posts chi.Router) { posts.HandleFunc("/", stream) })
	})
	router.HandleFunc("/files/*", stream)
	router.HandleFunc("/items/{id:[0-9]+}", stream)
	router.HandleFunc("/items/{name}", stream)
	// chi: serve handler instead of router
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Pattern = strings.TrimSuffix(router.Find(chi.NewRouteContext(), r.Method, r.URL.Path), "/")
		router.ServeHTTP(w, r)
	})
	return handler
}

func withGorilla() http.Handler {
	router := mux.NewRouter()
	users := router.PathPrefix("/users").Subrouter()
	users.HandleFunc("/{name}", stream)
	users.HandleFunc("/{name}/posts", stream)
	router.PathPrefix("/files/").HandlerFunc(stream)
	router.NotFoundHandler = http.NotFoundHandler()
	// gorilla/mux: serve handler instead of router
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var match mux.RouteMatch
		if router.Match(r, &match) && match.Route != nil {
			r.Pattern, _ = match.Route.GetPathTemplate()
		}
		router.ServeHTTP(w, r)
	})
	return handler
}

func withGin() http.Handler {
	gin.SetMode(gin.TestMode)
	router := gin.New()
	// gin: before other middleware and all routes
	router.Use(func(c *gin.Context) { c.Request.Pattern = c.FullPath() })
	for _, pattern := range []string{"/users/:name", "/users/:name/posts", "/files/*rest"} {
		router.Any(pattern, gin.WrapF(stream))
	}
	return router
}

func withEcho() http.Handler {
	router := echo.New()
	// echo 4: before other middleware
	router.Use(func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) error {
			c.Request().Pattern = c.Path()
			return next(c)
		}
	})
	for _, pattern := range []string{"/users/:name", "/users/:name/posts", "/files/*"} {
		router.Any(pattern, echo.WrapHandler(http.HandlerFunc(stream)))
	}
	return router
}

func TestRouterPatterns(t *testing.T) {
	for name, h := range map[string]http.Handler{"chi": withChi(), "gorilla": withGorilla(), "gin": withGin(), "echo": withEcho()} {
		s := serve(t, h)
		for line, want := range map[string]string{
			"GET /users/alice":     "GET /users/{name}",
			"POST /users/bob":      "POST /users/{name}",
			"GET /users/bob/posts": "GET /users/{name}/posts",
			"GET /files/app.js":    "GET /files/app.js",
			"GET /unknown":         "",
		} {
			if route, c := s.send(t, line); route != want || c.Pattern != strings.Contains(want, "{") {
				t.Errorf("%s, %s: %q, %+v", name, line, route, c)
			}
		}
	}
}

// The next binary finds routes by their shape, so it would compare the requests of both with the baseline of one.
func TestPatternsOfOneShapeShareARoute(t *testing.T) {
	s := serve(t, withChi())
	byName, _ := s.send(t, "GET /items/pen")
	if byID, _ := s.send(t, "GET /items/7"); byID != byName {
		t.Errorf("%q and %q", byID, byName)
	}
}
