package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// A StatusError is an error response from a server.
type StatusError struct {
	Code int
	Text string
}

func (e *StatusError) Error() string { return e.Text }

// Call sends a request to each server of c until one answers, and decodes the reply into v unless v is nil. It also
// moves on to the next server after a 409 or 503.
func Call(ctx context.Context, c httpapi.ClientConfig, method, path string, v any) error {
	var errs []error
	for _, server := range c.Servers {
		err := callAt(ctx, c, method, strings.TrimRight(server, "/")+path, v)
		if err == nil || isFinal(err) {
			return err
		}

		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(errs...)
}

// isFinal reports whether err is a response that another server would give too.
func isFinal(err error) bool {
	var statusErr *StatusError
	if !errors.As(err, &statusErr) {
		return false
	}
	return statusErr.Code != http.StatusConflict && statusErr.Code != http.StatusServiceUnavailable
}

func callAt(ctx context.Context, c httpapi.ClientConfig, method, url string, v any) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return err
	}
	if c.Auth != nil {
		if err := c.Auth(req); err != nil {
			return err
		}
	}

	res, err := c.HTTP.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(io.LimitReader(res.Body, MaxValue))
	if err != nil {
		return fmt.Errorf("%s: %w", url, err)
	}

	if res.StatusCode >= http.StatusBadRequest {
		var reply struct{ Messages []string }
		text := res.Status
		if json.Unmarshal(body, &reply) == nil && len(reply.Messages) > 0 {
			text = strings.Join(reply.Messages, "; ")
		}
		return &StatusError{res.StatusCode, text}
	}
	if v == nil {
		return nil
	}
	return json.Unmarshal(body, v)
}
