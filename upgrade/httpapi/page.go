package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi/internal/page"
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
	if h.leavesConnectionIdle(r) {
		w.Header().Set("Connection", "close")
	}
	if !h.c.Page {
		return false
	}

	if h.wantsPageWithoutSlash(r) {
		w.Header().Set("Location", "upgrade/")
		w.WriteHeader(http.StatusTemporaryRedirect)
		return true
	}
	return h.handleCORS(w, r)
}

// leavesConnectionIdle reports whether a browser would keep the HTTP/1 connection of r open without using it. The page
// keeps using only the connection that polls the status. A restart would wait for the others until LameDuck expires.
func (h *Handler) leavesConnectionIdle(r *http.Request) bool {
	fromBrowser := r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != ""
	pollsStatus := isGetOrHead(r) && r.URL.Path == h.prefix+statusPath
	return fromBrowser && !pollsStatus && r.ProtoMajor < 2
}

// wantsPageWithoutSlash reports whether a browser asks for the status page without the trailing slash. The page needs
// that slash, because it uses relative URLs to work under any prefix.
func (h *Handler) wantsPageWithoutSlash(r *http.Request) bool {
	lacksSlash := r.URL.Path == h.prefix+strings.TrimSuffix(pagePath, "/")
	return isGetOrHead(r) && lacksSlash && accepts(r, "text/html")
}

// isGetOrHead reports whether r only reads.
func isGetOrHead(r *http.Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead
}

// handleCORS sets the CORS headers if r comes from a trusted origin. It answers a preflight itself, and reports whether
// it has done so.
func (h *Handler) handleCORS(w http.ResponseWriter, r *http.Request) (answered bool) {
	origin := r.Header.Get("Origin")
	if !slices.Contains(h.c.Origins, origin) {
		return false
	}
	header := w.Header()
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
	api.Status
	May []string `json:"may,omitzero"` // the verbs of Status.Actions, and rollback-now

	// ETagCoversHealth tells the page that an unchanged ETag spares it a full read. Version 0.7.0 lacks it.
	ETagCoversHealth bool `json:"etag_covers_health,omitzero"`
}

// statusResponseOf returns the response with status for a caller who may use verbs, which is nil without the page.
func statusResponseOf(status *api.Status, verbs []string) statusResponse {
	return statusResponse{Status: *status, May: verbs, ETagCoversHealth: verbs != nil}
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
