package web

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/metrics"
	"github.com/leaderlast/leaderlast/upgrade/notify"
)

// Secrets are in the environment, since others on the machine see the flags of a server. The address of a chat's webhook is one.
const (
	webhookSecret = "WEBHOOK_SECRET"
	webhookURL    = "WEBHOOK_URL"
)

// Monitoring is how the examples tell others of their upgrades.
type Monitoring struct {
	webhook string
}

// Flags adds those that m needs.
func (m *Monitoring) Flags(f *pflag.FlagSet) {
	f.StringVar(&m.webhook, "webhook", "", "URL that is told when an upgrade starts, waits for you or ends, and of new releases; "+
		"also "+webhookURL+" in the environment. Its secret is there as "+webhookSecret+": none for Slack")
}

func (m *Monitoring) address() string { return Typed(cmp.Or(m.webhook, os.Getenv(webhookURL))) }

// Ended is for upgrade.Config: it tells the webhook how each upgrade has ended. It is nil if
// there is none.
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

// Notify is for upgrade.Config: it tells the same webhook of starts, waits, releases and alarms.
// It is nil if there is none, or Ended returns an error.
func (m *Monitoring) Notify() func(context.Context, upgrade.Notice) error {
	hook, _ := notify.Notices(m.address(), os.Getenv(webhookSecret))
	return hook
}

// Metrics serves those of source at /metrics, to users alone. The files cert and key are
// those of the server, "" if it has none.
func (a *API) Metrics(mux *http.ServeMux, source metrics.Source, cert, key string) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics.New(metrics.Config{Source: source, Certificates: func() []*x509.Certificate {
		now, err := Certificate(cert, key) // the next start reads them as they are by then
		if err != nil || now == nil {
			return nil
		}
		return []*x509.Certificate{now.Certificates[0].Leaf}
	}}))
	page := promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	mux.HandleFunc("GET /metrics", a.Known(func(w http.ResponseWriter, r *http.Request, _ string) { page.ServeHTTP(w, r) }))
}
