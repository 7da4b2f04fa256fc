// Package notify has functions for upgrade.Config.Ended, which tell somebody how an upgrade
// has ended:
//
//	config.Ended, err = notify.Webhook(address, secret)
//
// and for upgrade.Config.Notify, which tell of releases and alarms:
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
	requestTime  = 15 * time.Second // for one request, with its answer
	lastRequest  = 24 * time.Hour   // after the end of a run
	leastSecret  = 24               // bytes
	secretPrefix = "whsec_"
	maxExcerpt   = 200 // bytes of an answer that are told
)

// An Event is the body of a request, as JSON.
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
// Any status of 2xx ends it. Redirects are not followed. After a 410, or a day after the
// run has ended, nothing more is sent.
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
		if time.Since(n.At) > lastRequest {
			return fmt.Errorf("notify: %s is more than a day old: %w", n.Type, upgrade.ErrGivenUp)
		}
		return w.post(ctx, n.ID, map[string]any{"type": n.Type, "timestamp": n.At, "data": n})
	}, nil
}

func newWebhook(address, secret string) (*webhook, error) {
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		// Not the address itself: whoever knows it may often post there.
		return nil, errors.New("notify: the address of the webhook is no URL that begins with https:// or http:// and names a host")
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(strings.TrimSpace(secret), secretPrefix))
	if err != nil || len(key) < leastSecret {
		return nil, fmt.Errorf("notify: the secret of the webhook is not %s and the base64 of %d bytes or more; "+
			"take the one that the receiver shows, or make one: echo %[1]s$(openssl rand -base64 32)", secretPrefix, leastSecret)
	}
	return &webhook{to: u, key: key, client: &http.Client{
		Timeout:       requestTime,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

type webhook struct {
	to     *url.URL
	key    []byte
	client *http.Client
}

func (w *webhook) send(ctx context.Context, e upgrade.Ending) error {
	if age := time.Since(e.Ended); age > lastRequest {
		return fmt.Errorf("notify: run %s has ended %v ago: %w", e.ID, age.Round(time.Minute), upgrade.ErrGivenUp)
	}
	return w.post(ctx, e.ID, Event{Type: "upgrade." + e.Result, Timestamp: e.Ended, Data: e})
}

func (w *webhook) post(ctx context.Context, id string, event any) error {
	body, err := json.Marshal(event)
	if err != nil {
		return fmt.Errorf("notify: encode %s: %w", id, err)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, w.to.String(), bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("notify: %w", err)
	}
	now := strconv.FormatInt(time.Now().Unix(), 10)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", "leaderlast")
	r.Header.Set("webhook-id", id)
	r.Header.Set("webhook-timestamp", now)
	r.Header.Set("webhook-signature", "v1,"+sign(w.key, id, now, body))
	r.Close = true // the next one may be in a year
	a, err := w.client.Do(r)
	if err != nil {
		var failed *url.Error
		if errors.As(err, &failed) {
			err = failed.Err // without the address
		}
		return fmt.Errorf("notify: the webhook at %s was not reached: %w", w.to.Host, err)
	}
	defer a.Body.Close()
	if a.StatusCode/100 == 2 {
		return nil
	}
	return fmt.Errorf("notify: the webhook at %s has answered %w", w.to.Host, refusal(a))
}

// sign returns the signature of a request, in base64.
func sign(key []byte, id, at string, body []byte) string {
	h := hmac.New(sha256.New, key)
	fmt.Fprintf(h, "%s.%s.", id, at)
	h.Write(body)
	return base64.StdEncoding.EncodeToString(h.Sum(nil))
}

// refusal is what an answer says that is no 2xx.
func refusal(a *http.Response) error {
	said, _ := io.ReadAll(io.LimitReader(a.Body, maxExcerpt))
	text := strconv.Itoa(a.StatusCode)
	if s := strings.TrimSpace(string(said)); s != "" {
		text += " " + strconv.Quote(s)
	}
	switch {
	case a.StatusCode == http.StatusGone:
		return fmt.Errorf("%s, it takes no more: %w", text, upgrade.ErrGivenUp)
	case a.StatusCode/100 == 3:
		return fmt.Errorf("%s: it has moved; configure the address that it has now", text)
	}
	return errors.New(text)
}
