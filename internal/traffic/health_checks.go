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
	return hasHealthPath(r) || lastSegment(r) == "metrics"
}

// hasHealthPath reports whether r is a GET or HEAD of a path such as /healthz.
func hasHealthPath(r *http.Request) bool {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}

	switch lastSegment(r) {
	case "health", "healthz", "healthy", "healthcheck", "health-check", "health_check", "ready", "readyz", "readiness",
		"live", "livez", "liveness", "startupz", "ping":
		return true
	}
	return false
}

// lastSegment returns the last segment of the path of r, without a leading underscore.
func lastSegment(r *http.Request) string {
	path := strings.TrimSuffix(r.URL.Path, "/")
	return strings.TrimPrefix(path[strings.LastIndexByte(path, '/')+1:], "_")
}

// countsHealthPath reports whether the answer to r goes into Sample.Health. A server that is being drained may fail its
// health checks on purpose.
func (m *Meter) countsHealthPath(r *http.Request) bool {
	return hasHealthPath(r) && len(r.URL.Path) <= maxName && !m.off() && !m.draining.Load()
}

// endHealthCheck counts the answer of c to a request for the health path.
func (c *call) endHealthCheck(path string) {
	var answer Counts
	switch status := int(c.status); {
	case c.settled.Load():
		// The library's own route has answered. It follows the Ready hook, which has rules of its own.
		answer.Good = 1
	case !c.returned || c.leftBefore:
		answer.Failed = 1
	case status < 300, status == http.StatusNotModified:
		answer.Good = 1
	case status < 400, status == http.StatusUnauthorized, status == http.StatusForbidden, status == http.StatusNotFound:
		answer.Rejected = 1
	default:
		answer.Failed = 1
	}
	c.meter.health.add(path, answer)
}

// isHealthCheck reports whether r looks like a health check or a scrape of metrics, by its path or its User-Agent.
func isHealthCheck(r *http.Request) bool {
	if HasProbePath(r) {
		return true
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}

	agent := FirstValue(r.Header, "User-Agent")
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
