package web

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"
)

// MaxValue is the maximum size of a value, in bytes.
const MaxValue = 1 << 20

// An API serves the routes that the example servers share: tokens and server information.
type API struct {
	Accounts *Accounts
	Realm    string                               // realm for Basic authentication
	Facts    func(r *http.Request) map[string]any // returns the server information
}

// Mount registers the shared routes on mux.
func (a *API) Mount(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v3/info", a.RequireUser(a.info))
	mux.HandleFunc("GET /api/v3/ready", a.RequireUser(a.info))
	mux.HandleFunc("GET /api/v3/users/{user}/token", a.RequireUser(a.token))
}

// RequireUser returns a handler that calls f for authenticated users, and otherwise responds with 401.
func (a *API) RequireUser(f func(w http.ResponseWriter, r *http.Request, user string)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		user, err := a.Accounts.User(r)
		if err != nil {
			w.Header().Set("Connection", "close") // avoids reading the rest of the body
			w.Header().Set("WWW-Authenticate", fmt.Sprintf("Basic realm=%q", a.Realm))
			Fail(w, r, http.StatusUnauthorized, err.Error())
			return
		}
		f(w, r, user)
	}
}

// info serves the server information, which drpcli and the demos request first.
func (a *API) info(w http.ResponseWriter, r *http.Request, _ string) {
	Reply(w, http.StatusOK, a.Facts(r))
}

func (a *API) token(w http.ResponseWriter, r *http.Request, user string) {
	if r.PathValue("user") != user {
		Fail(w, r, http.StatusForbidden, "tokens are given to the user itself only")
		return
	}
	ttl := time.Hour
	if s := r.FormValue("ttl"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil || n < 1 || n > 30*24*3600 {
			Fail(w, r, http.StatusBadRequest, "ttl is a number of seconds, up to 30 days")
			return
		}
		ttl = time.Duration(n) * time.Second
	}
	Reply(w, http.StatusOK, map[string]any{"Token": a.Accounts.Token(user, ttl), "Info": a.Facts(r)})
}

// Value reads the request body, up to MaxValue bytes. On failure it sends an error response and returns false.
func Value(w http.ResponseWriter, r *http.Request) (string, bool) {
	b, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxValue))
	if large, ok := errors.AsType[*http.MaxBytesError](err); ok {
		Fail(w, r, http.StatusRequestEntityTooLarge, fmt.Sprintf("a value has at most %d bytes", large.Limit))
		return "", false
	}
	if err != nil {
		Fail(w, r, http.StatusBadRequest, "the body ended early")
		return "", false
	}
	return string(b), true
}

// Reply writes v as JSON. The content type is there even without a body: some
// clients take a reply without it for an error.
func Reply(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	if v != nil {
		json.NewEncoder(w).Encode(v)
	}
}

// Fail sends an error response in the API's JSON format.
func Fail(w http.ResponseWriter, r *http.Request, code int, message string) {
	Reply(w, code, map[string]any{
		"Model": "kv", "Key": r.PathValue("key"), "Type": http.StatusText(code), "Messages": []string{message}, "Code": code,
	})
}
