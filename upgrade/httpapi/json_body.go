package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A keyPolicy determines how decode treats JSON keys that its target does not have.
type keyPolicy int

const (
	rejectUnknownKeys keyPolicy = iota
	ignoreUnknownKeys
)

// decode reads a JSON body of at most limit bytes into v.
func (h *Handler) decode(c *call, limit int64, v any, keys keyPolicy) error {
	if coding := c.r.Header.Get("Content-Encoding"); coding != "" {
		return &api.Refusal{Kind: api.Invalid, Reason: ReasonMediaType,
			Message: fmt.Sprintf("the body is sent with Content-Encoding %q", coding), Remedy: "Send plain JSON."}
	}
	if c.r.ContentLength > limit {
		return jsonTooLarge(limit)
	}

	body := h.newBody(c, limit, jsonTooLarge(limit), smallTotal)
	defer body.close()
	decoder := json.NewDecoder(body)
	if keys == rejectUnknownKeys {
		decoder.DisallowUnknownFields()
	}

	err := decodeOnlyValue(decoder, v)
	if err == nil {
		return nil
	}
	if body.err != nil {
		return body.err // more specific than the decoder's error
	}
	// A request without a Content-Length (want < 0) may turn out to have no body. That is accepted, and v stays as is.
	if errors.Is(err, io.EOF) && body.n == 0 && body.want < 0 {
		return nil
	}
	return &api.Refusal{Kind: api.Invalid, Reason: ReasonBadRequest,
		Message: "the body is not the JSON expected here", Remedy: readDocs, Err: err}
}

// decodeOnlyValue decodes one JSON value into v, and fails unless the input ends there.
func decodeOnlyValue(decoder *json.Decoder, v any) error {
	if err := decoder.Decode(v); err != nil {
		return err
	}

	_, err := decoder.Token()
	if err == nil {
		return errors.New("something follows the object")
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
