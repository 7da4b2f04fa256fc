package httpapi

import "net/http"

// BearerAuth returns a function for [ClientConfig.Auth] that sends token as a bearer token.
func BearerAuth(token string) func(*http.Request) error {
	return func(r *http.Request) error {
		r.Header.Set("Authorization", "Bearer "+token)
		return nil
	}
}

// BasicAuth returns a function for [ClientConfig.Auth] that uses HTTP Basic authentication.
func BasicAuth(user, password string) func(*http.Request) error {
	return func(r *http.Request) error {
		r.SetBasicAuth(user, password)
		return nil
	}
}
