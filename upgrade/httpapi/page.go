package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/httpapi/internal/page"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

const pagePath = "system/upgrade/"

// withPage adds the page to routes, if the host wants one. It holds no data, so it is served to whoever asks.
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

// forBrowser sets what only browsers need in an answer to r, and reports whether that
// is all of it: so it is with the question whether a page may ask something.
//
// A browser keeps its connections open, and the page goes on using only one, for the status.
// Nobody could ask the others to leave before a restart, which would wait for them until its
// LameDuck is over. So they are closed with the answer.
func (h *Handler) forBrowser(w http.ResponseWriter, r *http.Request) (answered bool) {
	origin, header := r.Header.Get("Origin"), w.Header()
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	polls := reads && r.URL.Path == h.prefix+statusPath
	if !polls && r.ProtoMajor < 2 && (origin != "" || r.Header.Get("Sec-Fetch-Site") != "") {
		header.Set("Connection", "close")
	}
	// Addresses in the page are relative, so that it works behind any prefix. Other
	// clients get the 405 that they know.
	if h.c.Page && reads && r.URL.Path == h.prefix+strings.TrimSuffix(pagePath, "/") && accepts(r, "text/html") {
		header.Set("Location", "upgrade/")
		w.WriteHeader(http.StatusTemporaryRedirect)
		return true
	}
	if !h.c.Page || !slices.Contains(h.c.Origins, origin) {
		return false
	}
	header.Set("Access-Control-Allow-Origin", origin)
	header.Set("Access-Control-Allow-Credentials", "true")
	header.Set("Access-Control-Expose-Headers", "ETag, "+headerRun)
	if r.Method != http.MethodOptions || r.Header.Get("Access-Control-Request-Method") == "" {
		return false
	}
	header.Set("Access-Control-Allow-Methods", "GET, POST, DELETE")
	header.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, If-None-Match, Prefer, Upgrade-Reason")
	header.Set("Access-Control-Max-Age", "600")
	header.Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusNoContent)
	return true
}

// statusResponse is an api.Status with what the caller may do, for the page: nobody should
// see a button that does nothing.
type statusResponse struct {
	situation.Document
	May []string `json:"may,omitzero"` // verbs: those of Actions, and rollback-now
}

// permittedVerbs returns what the caller of r may do, who has the right run or not; nil if there
// is no page to tell.
func (h *Handler) permittedVerbs(r *http.Request, run bool) []string {
	if !h.c.Page {
		return nil
	}
	stage, abort := h.c.Authorize(r, RightStage) == nil, h.c.Authorize(r, RightAbort) == nil
	verbs := []string{}
	add := func(ok bool, more ...string) {
		if ok {
			verbs = append(verbs, more...)
		}
	}
	add(stage, "stage")
	add(run, "start", "resume", "retry", "rollback", "commit")
	add(abort, "unstage")
	add(run || abort, "pause")
	add(run && abort, "rollback-now")
	return verbs
}
