// Package notify has functions for upgrade.Config.Ended, which tell somebody how an upgrade
// has ended:
//
//	config.Ended, err = notify.Webhook(address, secret)
//
// and for upgrade.Config.Notify, which tell of a start, a wait for a person, releases and alarms:
//
//	config.Notify, err = notify.Notices(address, secret)
//
// docs/monitoring.md shows the request that is sent.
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
	requestTimeout = 15 * time.Second // for one request, with its answer
	maxEventAge    = 24 * time.Hour   // after the end of a run
	minSecretBytes = 24               // bytes
	secretPrefix   = "whsec_"
	noSecret       = "none" // for a chat, which verifies no signature
	maxExcerpt     = 200    // bytes of an answer that are told
)

// An Event is the body of a signed request, as JSON. The body also has the key text, with one line for a chat.
type Event struct {
	Type      string         `json:"type"`      // upgrade.finished, upgrade.failed or upgrade.cancelled
	Timestamp time.Time      `json:"timestamp"` // when the run ended
	Data      upgrade.Ending `json:"data"`
}

// Webhook returns a function for upgrade.Config.Ended that sends an Event to address by
// POST. address is an http or https URL.
//
// The request is signed with HMAC-SHA256 as in Standard Webhooks 1.0, whose libraries can
// verify it. secret is whsec_ and the base64 of at least 24 bytes. The header webhook-id
// is the ID of the run, and stays the same if the request is sent again.
//
// For an incoming webhook of Slack, or of a chat that reads its format, secret is "none". The request is not signed then, and
// has only the text. No error shows more of address than its host.
//
// Any status of 2xx ends it. Redirects are not followed, and Retry-After is heeded. After a 410, or a day after the
// run has ended, that end is not sent again.
//
// Take address and secret from the configuration of the server, never from users of its
// API: the request is sent from within your network.
func Webhook(address, secret string) (func(context.Context, upgrade.Ending) error, error) {
	w, err := newWebhook(address, secret)
	if err != nil {
		return nil, err
	}
	return w.send, nil
}

// Notices is Webhook for upgrade.Config.Notify. The body has the same keys as an Event: type
// and timestamp are those of the upgrade.Notice, which is its data.
func Notices(address, secret string) (func(context.Context, upgrade.Notice) error, error) {
	w, err := newWebhook(address, secret)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, n upgrade.Notice) error {
		if time.Since(n.At) > maxEventAge {
			return fmt.Errorf("notify: %s is more than a day old: %w", n.Type, upgrade.ErrGivenUp)
		}
		return w.post(ctx, n.ID, body{n.Type, n.At, n, chatOf(n.Product, n.Installation, withEvidence(n.Text, n.Analysis))})
	}, nil
}

func newWebhook(address, secret string) (*webhook, error) {
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		// Not the address itself: whoever knows it may often post there.
		return nil, errors.New("notify: the address of the webhook is not a URL that begins with https:// or http:// and names a host")
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(strings.TrimSpace(secret), secretPrefix))
	if strings.TrimSpace(secret) == noSecret {
		key = nil
	} else if err != nil || len(key) < minSecretBytes {
		return nil, fmt.Errorf("notify: the secret of the webhook is not %s and the base64 of %d bytes or more; "+
			"use the one that the receiver shows, or make one: echo %[1]s$(openssl rand -base64 32); "+
			"for Slack and other chats it is the word %[3]s", secretPrefix, minSecretBytes, noSecret)
	}
	return &webhook{to: u, key: key, client: &http.Client{
		Timeout:       requestTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

type webhook struct {
	to     *url.URL
	key    []byte // nil for a chat
	client *http.Client
}

func (w *webhook) send(ctx context.Context, e upgrade.Ending) error {
	if age := time.Since(e.Ended); age > maxEventAge {
		return fmt.Errorf("notify: run %s ended %v ago: %w", e.ID, age.Round(time.Minute), upgrade.ErrGivenUp)
	}
	return w.post(ctx, e.ID, body{"upgrade." + e.Result, e.Ended, e, chatOf(e.Product, e.Installation, summary(e))})
}

// A body has the keys of an Event, and those for a chat.
type body struct {
	Type      string    `json:"type,omitempty"`
	Timestamp time.Time `json:"timestamp,omitzero"`
	Data      any       `json:"data,omitempty"`
	chat
}

func (w *webhook) post(ctx context.Context, id string, b body) error {
	if w.key == nil { // Mattermost has a key type of its own
		b = body{chat: b.chat}
	}
	data, err := json.Marshal(b)
	if err != nil {
		return fmt.Errorf("notify: encode %s: %w", id, err)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, w.to.String(), bytes.NewReader(data))
	if err != nil {
		return fmt.Errorf("notify: %w", err)
	}
	now := strconv.FormatInt(time.Now().Unix(), 10)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", "leaderlast")
	r.Header.Set("webhook-id", id)
	if w.key != nil {
		r.Header.Set("webhook-timestamp", now)
		r.Header.Set("webhook-signature", "v1,"+sign(w.key, id, now, data))
	}
	r.Close = true // the next one may be in a year
	a, err := w.client.Do(r)
	if err != nil {
		var failed *url.Error
		if errors.As(err, &failed) {
			err = failed.Err // without the address
		}
		return fmt.Errorf("notify: the webhook at %s is unreachable: %w", w.to.Host, err)
	}
	defer a.Body.Close()
	if a.StatusCode/100 == 2 {
		return nil
	}
	return fmt.Errorf("notify: the webhook at %s has answered %w", w.to.Host, w.responseError(a))
}

// sign returns the signature of a request, in base64.
func sign(key []byte, id, at string, body []byte) string {
	h := hmac.New(sha256.New, key)
	fmt.Fprintf(h, "%s.%s.", id, at)
	h.Write(body)
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}

// responseError is what an answer says that is no 2xx.
func (w *webhook) responseError(a *http.Response) error {
	excerpt, _ := io.ReadAll(io.LimitReader(a.Body, maxExcerpt+int64(len(w.to.String()))))
	text := strconv.Itoa(a.StatusCode)
	if s := strings.TrimSpace(w.redact(string(excerpt))); s != "" {
		text += " " + strconv.Quote(s[:min(len(s), maxExcerpt)])
	}
	switch {
	case a.StatusCode == http.StatusGone:
		return fmt.Errorf("%s, it accepts no more events: %w", text, upgrade.ErrGivenUp)
	case a.StatusCode/100 == 3:
		return fmt.Errorf("%s: it has moved; configure its new address", text)
	}
	return &retryableError{text, retryAfter(a.Header.Get("Retry-After"))}
}

// redact overwrites the parts of the address in an answer that repeats them, as pages for 404 do.
func (w *webhook) redact(answer string) string {
	isSeparator := func(c rune) bool { return strings.ContainsRune("/?&=", c) }
	for part := range strings.FieldsFuncSeq(w.to.RequestURI()+"/"+w.to.Path, isSeparator) {
		if len(part) >= 6 { // shorter ones are no secrets, and may be part of any word
			answer = strings.ReplaceAll(answer, part, strings.Repeat("*", len(part)))
		}
	}
	return answer
}

// retryableError is an answer after which the request is sent again.
type retryableError struct {
	text  string
	pause time.Duration
}

func (e *retryableError) Error() string { return e.text }

// RetryAfter is the pause that the receiver has asked for: see upgrade.Config.Ended.
func (e *retryableError) RetryAfter() time.Duration { return e.pause }

// retryAfter reads seconds or a date (RFC 9110, 10.2.3); 0 if value is neither.
func retryAfter(value string) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 64); err == nil {
		return time.Duration(min(seconds, uint64(maxEventAge/time.Second))) * time.Second
	}
	at, _ := http.ParseTime(value)
	return min(max(time.Until(at), 0), maxEventAge)
}
