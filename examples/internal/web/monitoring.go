package web

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/metrics"
	"github.com/leaderlast/leaderlast/upgrade/notify"
)

// Secrets come from the environment, because other users of the machine can see a server's flags. The URL of a chat
// webhook is a secret too.
const (
	webhookSecret = "WEBHOOK_SECRET"
	webhookURL    = "WEBHOOK_URL"
)

// Monitoring holds the notification settings of an example server.
type Monitoring struct {
	webhook string
}

// Flags registers the --webhook flag.
func (m *Monitoring) Flags(f *pflag.FlagSet) {
	f.StringVar(&m.webhook, "webhook", "", "URL that is told when an upgrade starts, waits for you or ends, and of new releases; "+
		"also "+webhookURL+" in the environment. Its secret is there as "+webhookSecret+": none for Slack")
}

func (m *Monitoring) address() string {
	return strings.TrimSpace(cmp.Or(m.webhook, os.Getenv(webhookURL)))
}

// Ended returns the upgrade.Config.Ended hook, which posts the result of each upgrade to the webhook. It returns nil if
// no webhook is set.
func (m *Monitoring) Ended() (func(context.Context, upgrade.Ending) error, error) {
	if m.address() == "" {
		return nil, nil
	}
	hook, err := notify.Webhook(m.address(), os.Getenv(webhookSecret))
	if err != nil {
		return nil, fmt.Errorf("--webhook and %s: %w", webhookSecret, err)
	}
	return hook, nil
}

// Notify returns the upgrade.Config.Notify hook, which posts starts, waits, releases and alarms to the webhook. It
// returns nil if the webhook is unset or invalid; [Monitoring.Ended] reports the error.
func (m *Monitoring) Notify() func(context.Context, upgrade.Notice) error {
	hook, _ := notify.Notices(m.address(), os.Getenv(webhookSecret))
	return hook
}

// Metrics serves the metrics of source at /metrics, to authenticated users. cert and key are the server's TLS files, or
// "" without TLS.
func (a *API) Metrics(mux *http.ServeMux, source metrics.Source, cert, key string) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics.New(metrics.Config{Source: source, Certificates: func() []*x509.Certificate {
		now, err := Certificate(cert, key) // reread, since the next start will use the current files
		if err != nil || now == nil {
			return nil
		}
		return []*x509.Certificate{now.Certificates[0].Leaf}
	}}))
	page := promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	mux.HandleFunc("GET /metrics", a.RequireUser(func(w http.ResponseWriter, r *http.Request, _ string) { page.ServeHTTP(w, r) }))
}
