// Package notify sends upgrade events to a webhook or a chat. [Webhook] reports the result of each upgrade or rollback:
//
//	config.Ended, err = notify.Webhook(address, secret)
//
// [Notices] reports other events, such as a start, a wait for an operator, a new release or an alarm:
//
//	config.Notify, err = notify.Notices(address, secret)
//
// docs/reference/monitoring.md shows the requests.
package notify

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
)

const (
	requestTimeout = 15 * time.Second // for one request, including its response
	maxEventAge    = 24 * time.Hour   // older events are no longer sent
	minSecretBytes = 24
	secretPrefix   = "whsec_"
	noSecret       = "none" // for a chat, which verifies no signature
	maxExcerpt     = 200    // bytes of a response that an error quotes
)

// Webhook returns a hook for [upgrade.Config.Ended] that posts the result of each upgrade or rollback to address, an
// http or https URL. The JSON body has these keys:
//
//	type       "upgrade.finished", "upgrade.failed" or "upgrade.cancelled"
//	timestamp  when the run ended
//	data       the [upgrade.Ending]
//	text       a one-line summary for chats
//
// Requests are signed with HMAC-SHA256 according to Standard Webhooks 1.0, whose libraries can verify them. secret is
// "whsec_" followed by the base64 of at least 24 bytes. The webhook-id header is the run's ID, and is the same in
// retries.
//
// For an incoming webhook of Slack or a compatible chat, pass "none" as secret. Requests are then unsigned and contain
// only the text.
//
// Any 2xx status counts as delivered. Redirects are not followed, and Retry-After is honored. Retries stop after status
// 410, or a day after the run ended. Errors reveal only the host of address.
//
// Take address and secret from the server's configuration, never from users of its API, because the request is sent
// from inside your network.
func Webhook(address, secret string) (func(context.Context, upgrade.Ending) error, error) {
	w, err := newWebhook(address, secret)
	if err != nil {
		return nil, err
	}
	return w.send, nil
}

// Notices is like [Webhook], but returns a hook for [upgrade.Config.Notify], which reports events such as starts, new
// releases and alarms. The body has the same keys, with the [upgrade.Notice] as its data and the notice's type and
// time.
func Notices(address, secret string) (func(context.Context, upgrade.Notice) error, error) {
	w, err := newWebhook(address, secret)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, n upgrade.Notice) error {
		if time.Since(n.At) > maxEventAge {
			return fmt.Errorf("notify: %s is more than a day old: %w", n.Type, upgrade.ErrGivenUp)
		}
		message := chatOf(n.Product, n.Installation, withEvidence(n.Text, n.Analysis))
		return w.post(ctx, n.ID, body{Type: n.Type, Timestamp: n.At, Data: n, chat: message})
	}, nil
}

// newWebhook validates address and secret, and returns a sender whose client follows no redirects.
func newWebhook(address, secret string) (*webhook, error) {
	target, err := url.Parse(strings.TrimSpace(address))
	if err != nil || !isWebURL(target) {
		// Omit the address, because knowing it is often enough to post there.
		return nil, errors.New("notify: the address of the webhook is not a URL that begins with " +
			"https:// or http:// and names a host")
	}
	key, err := parseSecret(strings.TrimSpace(secret))
	if err != nil {
		return nil, err
	}

	client := &http.Client{
		Timeout:       requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return &webhook{to: target, key: key, client: client}, nil
}

// isWebURL reports whether u is an http or https URL with a host.
func isWebURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Host != ""
}

// parseSecret returns the key with which requests are signed, or nil for a chat.
func parseSecret(secret string) ([]byte, error) {
	if secret == noSecret {
		return nil, nil
	}

	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, secretPrefix))
	if err != nil || len(key) < minSecretBytes {
		return nil, fmt.Errorf("notify: the secret of the webhook is not %s and the base64 of %d bytes or more; "+
			"use the one that the receiver shows, or make one: echo %[1]s$(openssl rand -base64 32); "+
			"for Slack and other chats it is the word %[3]s", secretPrefix, minSecretBytes, noSecret)
	}
	return key, nil
}

type webhook struct {
	to     *url.URL
	key    []byte // nil for a chat
	client *http.Client
}

// send posts the result of a run, unless it is older than maxEventAge.
func (w *webhook) send(ctx context.Context, e upgrade.Ending) error {
	if age := time.Since(e.Ended); age > maxEventAge {
		return fmt.Errorf("notify: run %s ended %v ago: %w", e.ID, age.Round(time.Minute), upgrade.ErrGivenUp)
	}
	message := chatOf(e.Product, e.Installation, summary(e))
	return w.post(ctx, e.ID, body{Type: "upgrade." + e.Result, Timestamp: e.Ended, Data: e, chat: message})
}

// A body has the keys of an event, and those for a chat.
type body struct {
	Type      string    `json:"type,omitempty"`
	Timestamp time.Time `json:"timestamp,omitzero"`
	Data      any       `json:"data,omitempty"`
	chat
}

// post sends b in one request, and returns an error unless the status is 2xx. It signs the request if w has a key, and
// otherwise sends only the chat fields.
func (w *webhook) post(ctx context.Context, id string, b body) error {
	// A webhook without a signing key gets no event fields, because Mattermost gives the field "type" another meaning.
	if w.key == nil {
		b = body{chat: b.chat}
	}
	data, err := json.Marshal(b)
	if err != nil {
		return fmt.Errorf("notify: encode %s: %w", id, err)
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodPost, w.to.String(), bytes.NewReader(data))
	if err != nil {
		return fmt.Errorf("notify: %w", err)
	}
	request.Close = true // the next request may be a year away
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("User-Agent", "leaderlast")
	request.Header.Set("webhook-id", id)
	if w.key != nil {
		now := strconv.FormatInt(time.Now().Unix(), 10)
		request.Header.Set("webhook-timestamp", now)
		request.Header.Set("webhook-signature", "v1,"+sign(w.key, id, now, data))
	}

	response, err := w.client.Do(request)
	if err != nil {
		// Omit the address, because knowing it is often enough to post there.
		if urlErr, ok := errors.AsType[*url.Error](err); ok {
			err = urlErr.Err
		}
		return fmt.Errorf("notify: the webhook at %s is unreachable: %w", w.to.Host, err)
	}
	defer response.Body.Close()

	if response.StatusCode/100 != 2 {
		return fmt.Errorf("notify: the webhook at %s has answered %w", w.to.Host, w.responseError(response))
	}
	return nil
}

// sign returns the signature of a request, in base64.
func sign(key []byte, id, at string, body []byte) string {
	h := hmac.New(sha256.New, key)
	fmt.Fprintf(h, "%s.%s.", id, at)
	h.Write(body)
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}

// responseError converts a response with a status other than 2xx into an error that quotes a redacted excerpt of its
// body.
func (w *webhook) responseError(response *http.Response) error {
	// Read beyond the excerpt, so that a URL which crosses its end is still recognized and redacted.
	limit := maxExcerpt + int64(len(w.to.String()))
	start, _ := io.ReadAll(io.LimitReader(response.Body, limit))
	redacted := strings.TrimSpace(w.redact(string(start)))

	text := strconv.Itoa(response.StatusCode)
	if redacted != "" {
		text += " " + strconv.Quote(redacted[:min(len(redacted), maxExcerpt)])
	}

	switch {
	case response.StatusCode == http.StatusGone:
		return fmt.Errorf("%s, it accepts no more events: %w", text, upgrade.ErrGivenUp)
	case response.StatusCode/100 == 3:
		return fmt.Errorf("%s: it has moved; configure its new address", text)
	}
	return &retryableError{text: text, pause: retryAfter(response.Header.Get("Retry-After"))}
}

// redact masks the parts of the webhook's URL in a response body that repeats them, as 404 pages do.
func (w *webhook) redact(answer string) string {
	isSeparator := func(c rune) bool { return strings.ContainsRune("/?&=", c) }
	for part := range strings.FieldsFuncSeq(w.to.RequestURI()+"/"+w.to.Path, isSeparator) {
		if len(part) >= 6 { // shorter parts are not secrets, and may occur in any word
			answer = strings.ReplaceAll(answer, part, strings.Repeat("*", len(part)))
		}
	}
	return answer
}

// A retryableError is a failed response after which the request is sent again.
type retryableError struct {
	text  string
	pause time.Duration
}

func (e *retryableError) Error() string { return e.text }

// RetryAfter returns the delay that the receiver has requested before a retry: see upgrade.Config.Ended.
func (e *retryableError) RetryAfter() time.Duration { return e.pause }

// retryAfter parses a Retry-After header, which holds seconds or a date (RFC 9110, 10.2.3). It returns at most
// maxEventAge, and 0 if value is invalid.
func retryAfter(value string) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 64); err == nil {
		return time.Duration(min(seconds, uint64(maxEventAge/time.Second))) * time.Second
	}
	at, _ := http.ParseTime(value)
	return min(max(time.Until(at), 0), maxEventAge)
}
