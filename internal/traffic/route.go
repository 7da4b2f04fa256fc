package traffic

import (
	"net/http"
	"strings"
)

// Limits of the name of a route.
const (
	maxMethod   = 16
	maxSegments = 3
	maxSegment  = 40
	maxWord     = 20 // letters and digits in a row
	maxDigits   = 2  // in a segment, as in v2beta1
	maxName     = maxMethod + 1 + maxSegments*(1+maxSegment)
)

// appendRoute appends the name of a route: the method, and the segments of the path before the first ID. That name is
// printable ASCII. Without a method, path is a name from cleanName.
func appendRoute(name []byte, method, path string) []byte {
	if method == "" {
		return append(name, path...)
	}
	if len(method) > maxMethod || leadingName(method) != method {
		method = "OTHER"
	}
	name = append(append(name, method...), " /"...)
	rest := strings.TrimPrefix(path, "/")
	for i := range maxSegments {
		segment := leadingName(rest)
		if segment == "" {
			break
		}
		if i > 0 {
			name = append(name, '/')
		}
		name, rest = append(name, segment...), strings.TrimPrefix(rest[len(segment):], "/")
	}
	return name
}

// leadingName returns the first segment of path, or "" if that looks like an ID, such as a number, a token or an email
// address.
func leadingName(path string) string {
	var n, letters, digits, word int
	for ; n < len(path) && path[n] != '/'; n++ {
		switch c := path[n]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z':
			letters, word = letters+1, word+1
		case '0' <= c && c <= '9':
			digits, word = digits+1, word+1
		case c == '-', c == '_', c == '.', c == ':':
			word = 0
		default:
			return ""
		}
		if n >= maxSegment || word > maxWord || digits > maxDigits {
			return ""
		}
	}
	if letters == 0 {
		return ""
	}
	return path[:n]
}

// cleanName makes a name short and valid UTF-8, so that it still matches after it was stored as JSON.
func cleanName(name string) string { return strings.ToValidUTF8(name[:min(len(name), maxName)], "?") }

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
