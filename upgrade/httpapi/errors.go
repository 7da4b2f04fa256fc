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

// An Error is the body of every answer with a status of 400 or more. A Client returns an
// *Error only if the server has failed. If the server has refused, it returns an
// *api.Refusal.
//
// The first five keys are those of Digital Rebar Provision's error object
// (models/errors.go, v4.7.0). Decoders in Go match names without case. So no other key,
// now or later, may differ from one of them only in case.
type Error struct {
	Model    string   // "system" or "profiles"
	Key      string   // "upgrade", or the name of a profile
	Type     string   // an api.Kind, or TypeInternal
	Messages []string // what happened; then the checks that failed; then what to do
	Code     int      // the status of the reply

	Reason string      `json:",omitempty"` // CamelCase, for programs; never renamed
	Remedy string      `json:",omitempty"`
	Member string      `json:",omitempty"`
	Gate   string      `json:",omitempty"`
	Until  time.Time   `json:",omitzero"`
	Checks []api.Check `json:",omitempty"`
}

// TypeInternal is the Type of an Error if the server has failed, and did not refuse.
const TypeInternal = reasons.Internal

// Reasons of refusals that the handler, or a Client, makes itself.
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
	ReasonTooManyWaiting   = reasons.TooManyWaiting // see MaxWaiting
	ReasonRange            = reasons.RangeNotSatisfiable
	ReasonRequestEnded     = reasons.RequestEnded
	ReasonUnreachable      = reasons.Unreachable  // no server answered a Client
	ReasonCertificate      = reasons.Certificate  // a server has a certificate that a Client does not take
	ReasonScheme           = reasons.WrongScheme  // a Client was told http for https, or the other way round
	ReasonNotTheAPI        = reasons.NotTheAPI    // something else answered a Client
	ReasonRunReplaced      = reasons.RunReplaced  // the run that was watched is no longer the one in the record
	ReasonRecordBehind     = reasons.RecordBehind // every server that answers knows less than was seen before
)

func (e *Error) Error() string {
	return cmp.Or(e.Reason, e.Type) + ": " + strings.Join(e.Messages, "; ")
}

// statusOf is the table in the package comment.
func statusOf(r *api.Refusal) int {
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

func knownKind(k api.Kind) bool {
	return statusOf(&api.Refusal{Kind: k}) != http.StatusInternalServerError
}

// kindOf is for replies that others made, a proxy or a middleware.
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

// refusalOf returns the refusal in err, or the one that a plain error of the
// standard library amounts to, or nil.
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

// encodeError returns the Error for err, about model and key.
func encodeError(model, key string, err error) Error {
	r := refusalOf(err)
	if r == nil || !knownKind(r.Kind) {
		return Error{Model: model, Key: key, Type: TypeInternal, Reason: TypeInternal,
			Messages: []string{err.Error()}, Code: http.StatusInternalServerError}
	}
	e := Error{Model: model, Key: key, Type: string(r.Kind), Code: statusOf(r), Reason: r.Reason, Remedy: r.Remedy,
		Member: r.Member, Gate: r.Gate, Until: r.Until, Checks: r.Checks}
	if r.Reason == ReasonNoSuchProfile {
		e.Type = http.MethodGet // the words of the reference product
	}
	text := r.Message
	if r.Err != nil {
		text += ": " + r.Err.Error()
	}
	e.Messages = append(e.Messages, text)
	for _, c := range r.Checks {
		line := c.ID + ": " + c.Title
		if c.Fix.Text != "" {
			line += " " + c.Fix.Text
		}
		if c.Fix.Command != "" {
			line += " Run: " + c.Fix.Command
		}
		e.Messages = append(e.Messages, line)
	}
	if r.Remedy != "" {
		e.Messages = append(e.Messages, r.Remedy)
	}
	return e
}

func markUnauthenticated(status int, r *api.Refusal) error {
	if status == http.StatusUnauthorized {
		r.Reason, r.Err = ReasonUnauthenticated, ErrUnauthenticated
	}
	return r
}
