package metrics_test

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/metrics"
)

// This example creates a registry. If your application already has one, add the collector to it.
func Example() {
	var o *upgrade.Orchestrator // from upgrade.New

	serve := func(mux *http.ServeMux) {
		registry := prometheus.NewRegistry()
		registry.MustRegister(metrics.New(metrics.Config{Source: o}))
		mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	}
	_ = serve
}
