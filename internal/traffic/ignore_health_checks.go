package traffic

import (
	"context"
	"net/http"
	"strings"
)

// grpcHealth is the prefix of the methods of gRPC's health service.
const grpcHealth = "/grpc.health.v1.Health/"

// HasProbePath reports whether r has the method and path of a health check or a scrape of metrics.
func HasProbePath(r *http.Request) bool {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return strings.HasPrefix(r.URL.Path, grpcHealth)
	}

	path := strings.TrimSuffix(r.URL.Path, "/")
	lastSegment := path[strings.LastIndexByte(path, '/')+1:]
	switch strings.TrimPrefix(lastSegment, "_") {
	case "health", "healthz", "healthy", "healthcheck", "health-check", "health_check", "ready", "readyz", "readiness",
		"live", "livez", "liveness", "startupz", "ping", "metrics":
		return true
	}
	return false
}

// isHealthCheck reports whether r looks like a health check or a scrape of metrics, by its path or its User-Agent.
func isHealthCheck(r *http.Request) bool {
	if HasProbePath(r) {
		return true
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}

	agent := firstValue(r.Header, "User-Agent")
	if agent == "" {
		return false
	}
	product, _, _ := strings.Cut(agent, "/")
	switch product {
	case "kube-probe", "ELB-HealthChecker", "GoogleHC", "Consul Health Check", "Edge Health Probe", "Prometheus",
		"Blackbox Exporter", "Blackbox-Exporter", "vm_promscrape":
		return true
	}
	return agent == "Envoy/HC" || strings.HasPrefix(agent, "Amazon-Route53-Health-Check-Service")
}

// Ignore withdraws the request of ctx from all counts. The library's own handlers call it first.
func Ignore(ctx context.Context) { withdraw(ctx) }

// Internal marks the Handler of an http.Server that has no clients of the application. Connections that fail on that
// server do not count as dropped.
type Internal struct{ http.Handler }

// HealthCheck excludes the request of ctx from the counts, as a health check. It then only shows that the server is
// reachable (Sample.Reached).
func HealthCheck(ctx context.Context) {
	if m := withdraw(ctx); m != nil {
		m.Reach()
	}
}

// withdraw removes the request of ctx from the counts, and returns its Meter. It returns nil if ctx has no request, or
// if the result was already counted.
func withdraw(ctx context.Context) *Meter {
	c, ok := ctx.Value(callKey{}).(*call)
	if !ok {
		return nil
	}
	if c.settled.Swap(true) {
		return nil
	}
	c.withdraw()
	return c.meter
}
