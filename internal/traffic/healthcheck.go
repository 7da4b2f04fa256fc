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
	switch strings.TrimPrefix(path[strings.LastIndexByte(path, '/')+1:], "_") {
	case "health", "healthz", "healthy", "healthcheck", "health-check", "health_check", "ready", "readyz", "readiness",
		"live", "livez", "liveness", "startupz", "ping", "metrics":
		return true
	}
	if agent := r.Header["User-Agent"]; len(agent) > 0 {
		switch product, _, _ := strings.Cut(agent[0], "/"); product {
		case "kube-probe", "ELB-HealthChecker", "GoogleHC", "Consul Health Check", "Edge Health Probe", "Prometheus",
			"Blackbox Exporter", "Blackbox-Exporter", "vm_promscrape":
			return true
		}
		return agent[0] == "Envoy/HC" || strings.HasPrefix(agent[0], "Amazon-Route53-Health-Check-Service")
	}
	return false
}
