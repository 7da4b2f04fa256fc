package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// An Error is the JSON body of every response with a status of 400 or above. A [Client] returns an *Error only for an
// internal server failure; for a refused request, it returns an *upgrade.Refusal.
//
// The first five keys match Digital Rebar Provision's error object (models/errors.go, v4.7.0). Go's JSON decoder
// ignores case, so no other key may ever differ from one of them only in case.
type Error struct {
	Model    string   // the type of the requested resource: "system" or "profiles"
	Key      string   // the requested resource: "upgrade", or the name of a profile
	Type     string   // the error's category: an upgrade.Kind, or TypeInternal
	Messages []string // the error message, then any failed checks, then the remedy
	Code     int      // the HTTP status code

	Reason string      `json:",omitempty"` // stable, machine-readable code in CamelCase
	Remedy string      `json:",omitempty"` // what the operator should do next
	Member string      `json:",omitempty"` // ID of the affected member, if any
	Gate   string      `json:",omitempty"` // the gate that refused: "A" (admission), "B" (pre-restart), "C" (health)
	Until  time.Time   `json:",omitzero"`  // when a retry may succeed, if known
	Checks []api.Check `json:",omitempty"` // the prerequisite checks that failed
}

// TypeInternal is the Type of an [Error] that reports an internal server failure, rather than a refused request.
const TypeInternal = reasons.Internal

// Reason codes of the errors that originate in a [Handler] or [Client]. Compare them with the Reason field of an
// upgrade.Refusal or [Error]. docs/reference/reasons.md explains each.
const (
	ReasonUnauthenticated  = reasons.Unauthenticated
	ReasonForbidden        = reasons.Forbidden
	ReasonCrossOrigin      = reasons.CrossOrigin
	ReasonNoSuchPath       = reasons.NoSuchPath
	ReasonNoSuchProfile    = reasons.NoSuchProfile
	ReasonNoSuchParam      = reasons.NoSuchParam
	ReasonMethodNotAllowed = reasons.MethodNotAllowed
	ReasonMediaType        = reasons.MediaType
	ReasonBadRequest       = reasons.BadRequest
	ReasonBodyTooLarge     = reasons.BodyTooLarge
	ReasonBodyEndedEarly   = reasons.BodyEndedEarly
	ReasonUploadStalled    = reasons.UploadStalled
	ReasonUploadTooSlow    = reasons.UploadTooSlow
	ReasonUploadInProgress = reasons.UploadInProgress
	ReasonTooManyWaiting   = reasons.TooManyWaiting // too many concurrent long polls or checks; see MaxWaiting
	ReasonRange            = reasons.RangeNotSatisfiable
	ReasonRequestEnded     = reasons.RequestEnded
	ReasonUnreachable      = reasons.Unreachable  // no server responded to the Client
	ReasonCertificate      = reasons.Certificate  // the Client does not trust the server's certificate
	ReasonScheme           = reasons.WrongScheme  // the URL has http instead of https, or vice versa
	ReasonNotTheAPI        = reasons.NotTheAPI    // the response did not come from this API
	ReasonRunReplaced      = reasons.RunReplaced  // a later run has replaced the one being watched
	ReasonRecordBehind     = reasons.RecordBehind // the servers that respond have an outdated status
)

// Error returns the reason code, or the type if there is none, followed by the messages.
func (e *Error) Error() string {
	return cmp.Or(e.Reason, e.Type) + ": " + strings.Join(e.Messages, "; ")
}

// statusOf returns the HTTP status for r, as listed in the package comment.
func statusOf(r *api.Refusal) int {
	// A few reasons override the status of their kind.
	switch r.Reason {
	case ReasonUnauthenticated:
		return http.StatusUnauthorized
	case ReasonMethodNotAllowed:
		return http.StatusMethodNotAllowed
	case ReasonUploadStalled, ReasonUploadTooSlow:
		return http.StatusRequestTimeout
	case reasons.BadNote:
		return http.StatusBadRequest
	case ReasonMediaType:
		return http.StatusUnsupportedMediaType
	case ReasonRange:
		return http.StatusRequestedRangeNotSatisfiable
	case reasons.ReplicationIncomplete:
		return http.StatusGatewayTimeout
	}

	switch r.Kind {
	case api.Invalid:
		return http.StatusUnprocessableEntity
	case api.Short:
		return http.StatusBadRequest
	case api.Untrusted, api.Forbidden:
		return http.StatusForbidden
	case api.NotFound:
		return http.StatusNotFound
	case api.Conflict, api.NotReady:
		return http.StatusConflict
	case api.TooLarge:
		return http.StatusRequestEntityTooLarge
	case api.NoSpace:
		return http.StatusInsufficientStorage
	case api.Busy:
		return http.StatusTooManyRequests
	case api.Unavailable:
		return http.StatusServiceUnavailable
	case api.Unsupported:
		return http.StatusNotImplemented
	}
	return http.StatusInternalServerError
}

// knownKind reports whether k is a kind of refusal that this package maps to an HTTP status.
func knownKind(k api.Kind) bool {
	return statusOf(&api.Refusal{Kind: k}) != http.StatusInternalServerError
}

// kindOf returns the kind of refusal for an HTTP status from a proxy or middleware, or "" if none fits.
func kindOf(status int) api.Kind {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired:
		return api.Forbidden
	case http.StatusNotFound, http.StatusGone:
		return api.NotFound
	case http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return api.Unsupported
	case http.StatusRequestTimeout:
		return api.Short
	case http.StatusConflict:
		return api.Conflict
	case http.StatusPreconditionFailed:
		return api.NotReady
	case http.StatusRequestEntityTooLarge:
		return api.TooLarge
	case http.StatusTooManyRequests:
		return api.Busy
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return api.Unavailable
	case http.StatusInsufficientStorage:
		return api.NoSpace
	}

	if status >= 400 && status < 500 {
		return api.Invalid
	}
	return ""
}

// refusalOf returns the refusal that err wraps. It converts context errors and errors.ErrUnsupported to refusals, and
// returns nil for all others.
func refusalOf(err error) *api.Refusal {
	var r *api.Refusal
	switch {
	case errors.As(err, &r):
		return r
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return &api.Refusal{Kind: api.Unavailable, Reason: ReasonRequestEnded,
			Message: "the request ended before it was answered", Remedy: "Ask again.", Err: err}
	case errors.Is(err, errors.ErrUnsupported):
		return &api.Refusal{Kind: api.Unsupported, Reason: reasons.Unsupported,
			Message: "this server cannot do that", Remedy: "Check the actions in its status.", Err: err}
	}
	return nil
}

// encodeError converts err to the body of an error response. model and key identify the requested resource.
func encodeError(model, key string, err error) Error {
	refusal := refusalOf(err)
	if refusal == nil || !knownKind(refusal.Kind) {
		return Error{Model: model, Key: key, Type: TypeInternal, Reason: TypeInternal,
			Messages: []string{err.Error()}, Code: http.StatusInternalServerError}
	}

	encoded := Error{
		Model:    model,
		Key:      key,
		Type:     string(refusal.Kind),
		Code:     statusOf(refusal),
		Reason:   refusal.Reason,
		Messages: messagesOf(refusal),
		Remedy:   refusal.Remedy,
		Member:   refusal.Member,
		Gate:     refusal.Gate,
		Until:    refusal.Until,
		Checks:   refusal.Checks,
	}
	if refusal.Reason == ReasonNoSuchProfile {
		encoded.Type = http.MethodGet // as Digital Rebar Provision does
	}
	return encoded
}

// messagesOf returns a refusal as lines of text: its message and cause, a line for each check, and the remedy.
func messagesOf(refusal *api.Refusal) []string {
	first := refusal.Message
	if refusal.Err != nil {
		first += ": " + refusal.Err.Error()
	}
	messages := []string{first}

	for _, check := range refusal.Checks {
		line := check.ID + ": " + check.Title
		if check.Fix.Text != "" {
			line += " " + check.Fix.Text
		}
		if check.Fix.Command != "" {
			line += " Run: " + check.Fix.Command
		}
		messages = append(messages, line)
	}

	if refusal.Remedy != "" {
		messages = append(messages, refusal.Remedy)
	}
	return messages
}

// markUnauthenticated returns r, after making it wrap ErrUnauthenticated if status is 401.
func markUnauthenticated(status int, r *api.Refusal) error {
	if status == http.StatusUnauthorized {
		r.Reason = ReasonUnauthenticated
		r.Err = ErrUnauthenticated
	}
	return r
}
