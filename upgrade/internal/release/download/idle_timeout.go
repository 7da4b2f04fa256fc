package download

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/url"
	"time"
)

const (
	idleTimeout   = time.Minute    // a request fails after this long without data
	maxRetryAfter = 24 * time.Hour // a longer Retry-After is capped
	maxRedirects  = 10
)

var errIdle = fmt.Errorf("no data received for %v", idleTimeout)

// An idleTimeoutBody is a response body that cancels its request if no data arrives for idleTimeout.
type idleTimeoutBody struct {
	body   io.ReadCloser // nil until the response arrives
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

// Read reads from the body, and restarts the timer that cancels an idle download.
func (b *idleTimeoutBody) Read(p []byte) (int, error) {
	b.timer.Reset(idleTimeout)
	n, err := b.body.Read(p)
	if err != nil && err != io.EOF {
		err = b.explain(err)
	}
	return n, err
}

// explain returns the underlying cause of a request error, without the URL, which may contain secrets. It adds a remedy
// to certificate errors.
func (b *idleTimeoutBody) explain(err error) error {
	if b.ctx.Err() != nil {
		return context.Cause(b.ctx)
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		return &sourceError{err: err, remedy: "if it uses a private CA, set SSL_CERT_FILE to the CA certificate file"}
	}
	return err
}

func (b *idleTimeoutBody) Close() error {
	b.timer.Stop()
	b.cancel(nil)
	if b.body == nil {
		return nil
	}
	return b.body.Close()
}
