// Package metricstest reads metrics for the tests of packages that must not import the Prometheus client.
package metricstest

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// Labels returns the label values of each series of the metric name in c, joined by spaces, in sorted order.
func Labels(t testing.TB, c prometheus.Collector, name string) (series []string) {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(c)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.Metric {
			var values []string
			for _, l := range m.Label {
				values = append(values, l.GetValue())
			}
			series = append(series, strings.Join(values, " "))
		}
	}
	return series
}
