package traffic

import (
	"net/http"
	"strings"
)

// grpcHealth is the prefix of the methods of gRPC's health service.
const grpcHealth = "/grpc.health.v1.Health/"

// isHealthCheck reports whether r looks like a health check or a scrape of metrics.
func isHealthCheck(r *http.Request) bool {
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
