package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/httpapi/internal/page"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

const pagePath = "system/upgrade/"

// withPage adds the status page and its login route to routes if Config.Page is set. The page contains no data, so it
// requires no permission.
func (h *Handler) withPage(routes map[string]resource) map[string]resource {
	if !h.c.Page {
		return routes
	}
	html, policy := page.Document(h.c.Origins)
	header := map[string]string{
		"Content-Type":               "text/html; charset=utf-8",
		"Content-Security-Policy":    policy,
		"Cross-Origin-Opener-Policy": "same-origin",
		"Referrer-Policy":            "no-referrer",
	}
	serve := func(*call) (reply, error) {
		return reply{status: http.StatusOK, body: html, header: header}, nil
	}
	routes[pagePath] = resource{model: "system", key: "upgrade", methods: map[string]endpoint{http.MethodGet: {serve: serve}}}
	routes[pagePath+"login"] = h.loginRoute()
	return routes
}

// forBrowser sets the headers that only browsers need. It answers CORS preflights and redirects to the status page
// itself, and reports whether it has done so.
func (h *Handler) forBrowser(w http.ResponseWriter, r *http.Request) (answered bool) {
	origin := r.Header.Get("Origin")
	header := w.Header()
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead

	// A browser keeps idle connections open, while the page keeps using only the one that polls the status. A restart
	// would wait for the others until LameDuck expires, so they are closed after each response.
	fromBrowser := origin != "" || r.Header.Get("Sec-Fetch-Site") != ""
	pollsStatus := isRead && r.URL.Path == h.prefix+statusPath
	if fromBrowser && !pollsStatus && r.ProtoMajor < 2 {
		header.Set("Connection", "close")
	}

	if !h.c.Page {
		return false
	}

	// The page uses relative URLs, to work under any prefix, so it needs the trailing slash. Other clients still get
	// 405.
	lacksSlash := r.URL.Path == h.prefix+strings.TrimSuffix(pagePath, "/")
	if isRead && lacksSlash && accepts(r, "text/html") {
		header.Set("Location", "upgrade/")
		w.WriteHeader(http.StatusTemporaryRedirect)
		return true
	}

	// Only trusted origins get CORS headers.
	if !slices.Contains(h.c.Origins, origin) {
		return false
	}
	header.Set("Access-Control-Allow-Origin", origin)
	header.Set("Access-Control-Allow-Credentials", "true")
	header.Set("Access-Control-Expose-Headers", "ETag, "+headerRun)

	isPreflight := r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != ""
	if !isPreflight {
		return false
	}
	header.Set("Access-Control-Allow-Methods", "GET, POST, DELETE")
	header.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, If-None-Match, Prefer, Upgrade-Reason")
	header.Set("Access-Control-Max-Age", "600")
	header.Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusNoContent)
	return true
}

// A statusResponse is the status plus the caller's permitted actions, so that the page can hide the other buttons.
type statusResponse struct {
	situation.Document
	May []string `json:"may,omitzero"` // the verbs of Status.Actions, and rollback-now
}

// permittedVerbs returns the actions that the caller of r may perform, or nil if the status page is disabled. mayRun is
// whether the caller has RightRun.
func (h *Handler) permittedVerbs(r *http.Request, mayRun bool) []string {
	if !h.c.Page {
		return nil
	}
	mayStage := h.c.Authorize(r, RightStage) == nil
	mayAbort := h.c.Authorize(r, RightAbort) == nil

	verbs := []string{}
	if mayStage {
		verbs = append(verbs, "stage")
	}
	if mayRun {
		verbs = append(verbs, "start", "resume", "retry", "rollback", "commit")
	}
	if mayAbort {
		verbs = append(verbs, "unstage")
	}
	if mayRun || mayAbort {
		verbs = append(verbs, "pause")
	}
	if mayRun && mayAbort {
		verbs = append(verbs, "rollback-now")
	}
	return verbs
}
