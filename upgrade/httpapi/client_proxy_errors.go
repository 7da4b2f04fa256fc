package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"strings"

	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// This file interprets error responses. One that is not in the API's format comes from a proxy, load balancer or login
// page, so its error names that component and the setting to check.

// decodeError converts a response with a status of 400 or above to an error. from is the server's base URL.
func decodeError(status int, header http.Header, body []byte, isJSON bool, from string) error {
	var sent Error
	// A JSON body with messages is an error in the API's own format.
	if isJSON && json.Unmarshal(body, &sent) == nil && len(sent.Messages) > 0 {
		return apiError(status, &sent)
	}

	// A TLS server answers plain HTTP with a 400 that says so.
	if status == http.StatusBadRequest && strings.HasPrefix(from, "http://") && toTLS().Match(body) {
		return wrongSchemeError(from, "https", nil)
	}

	// Any other response comes from something in front of the server.
	detail := fmt.Sprintf("HTTP %d %s", status, http.StatusText(status))
	// The body is quoted unless it repeats the status text, as a standard error page does.
	if text := excerptOf(body); text != "" && !strings.Contains(text, http.StatusText(status)) {
		detail += ", " + text
	}
	message, remedy := explainProxyStatus(status, proxyName(header, from))
	message += " (" + detail + ")"

	kind := kindOf(status)
	if kind == "" {
		return &Error{Type: TypeInternal, Reason: TypeInternal, Messages: []string{message}, Remedy: remedy, Code: status}
	}
	return markUnauthenticated(status, &api.Refusal{Kind: kind, Reason: string(kind), Message: message, Remedy: remedy})
}

// apiError converts an error response in the API's own format to a refusal. If no kind fits, it returns sent.
func apiError(status int, sent *Error) error {
	kind := api.Kind(sent.Type)
	if !knownKind(kind) {
		// The type names no kind that this client knows, so the HTTP status decides.
		kind = kindOf(status)
		if kind == "" {
			// No kind fits the status either, as with an internal error of the server.
			sent.Code = status
			return sent
		}
	}

	return markUnauthenticated(status, &api.Refusal{
		Kind:    kind,
		Reason:  cmp.Or(sent.Reason, string(kind)),
		Message: sent.Messages[0],
		Remedy:  sent.Remedy,
		Member:  sent.Member,
		Gate:    sent.Gate,
		Until:   sent.Until,
		Checks:  sent.Checks,
	})
}

// toTLS matches the messages with which common servers reject plain HTTP on an HTTPS port.
var toTLS = lazy.Regexp(`(?i)HTTP request (was sent )?to (an )?HTTPS (server|port)|speaking plain HTTP to an SSL`)

// proxyName describes the proxy that responded instead of the server at from, using its Server header.
func proxyName(header http.Header, from string) string {
	name, _, _ := strings.Cut(header.Get("Server"), "/")
	name = strings.TrimSpace(name)
	if name == "" || len(name) > 30 {
		name = "something"
	}
	return name + " in front of " + from
}

// explainProxyStatus returns the message and remedy for an error status from the proxy described by who.
func explainProxyStatus(status int, who string) (message, remedy string) {
	switch status {
	case http.StatusRequestEntityTooLarge:
		return who + " rejects requests of that size",
			"Raise its limit for bodies above the size of the archive (nginx: client_max_body_size), or use the address of the server itself."
	case http.StatusBadGateway, http.StatusServiceUnavailable:
		return who + " got no answer from the server", "Check that the server runs, and that its address is set there."
	case http.StatusGatewayTimeout, http.StatusRequestTimeout:
		return who + " did not wait long enough", "Raise its time-out above a minute (nginx: proxy_read_timeout 90s)."
	case http.StatusUnauthorized, http.StatusForbidden:
		return who + " does not let this request through",
			"Let requests to the API pass there, or use the address of the server itself."
	case http.StatusProxyAuthRequired:
		return "the proxy requires a login", "Give it in the environment: HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT."
	case http.StatusNotFound, http.StatusGone, http.StatusMethodNotAllowed:
		return "there is no upgrade API where " + who + " looked",
			"Check the address and the prefix of the API, and what is set there for its path."
	}
	return who + " answers in place of the server", "Check its log."
}

var login = lazy.Regexp(`(?i)log-?in|sign-?in|/auth|sso|oauth|saml|openid`)

// redirectError returns the error for a redirect from the server at from. It recognizes redirects to HTTPS and to login
// pages.
func redirectError(from, location string) error {
	target, targetErr := url.Parse(location)
	asked, askedErr := url.Parse(from)
	if targetErr == nil && askedErr == nil {
		toHTTPS := asked.Scheme == "http" && target.Scheme == "https"
		if toHTTPS && target.Hostname() == asked.Hostname() {
			return wrongSchemeError("http://"+target.Host, "https", nil)
		}
	}

	if login().MatchString(location) {
		return notTheAPI("something in front of "+from+" requires a login of its own, at %.200q", location)
	}
	return notTheAPI(from+" redirects to %.200q", location)
}

// notTheAPI returns the error for a response that did not come from the upgrade API.
func notTheAPI(format string, args ...any) error {
	return &api.Refusal{Kind: api.Unsupported, Reason: ReasonNotTheAPI, Message: fmt.Sprintf(format, args...),
		Remedy: notTheAPIRemedy}
}

// notTheAPIRemedy is the remedy for a response that did not come from the upgrade API.
const notTheAPIRemedy = "Use an address that leads to the server itself, and check the prefix of the API."

var (
	title = lazy.Regexp(`(?is)<title[^>]*>(.*?)</title>`)
	tag   = lazy.Regexp(`(?s)<[^>]*>`)
)

// excerptOf returns a short, quoted, one-line excerpt of body for an error message. For HTML, it uses the title.
func excerptOf(body []byte) string {
	text := string(body)
	if strings.Contains(text, "<") {
		if found := title().FindStringSubmatch(text); found != nil {
			text = found[1]
		}
		text = html.UnescapeString(tag().ReplaceAllString(text, " "))
	}
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > 100 {
		text = text[:100] + "..."
	}
	if text == "" {
		return ""
	}
	return fmt.Sprintf("%q", text)
}
