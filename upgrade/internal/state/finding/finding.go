// Package finding identifies the findings of canary analysis by keys, so that an operator can accept one without
// accepting the others. Keys are stored in the record, and never change.
package finding

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// The kinds of findings. A kind is also the key of a finding about the whole server.
const (
	Outage      = "outage"
	Rejections  = "rejections"
	Errors      = "errors"
	Latency     = "latency"
	Content     = "content"
	Port        = "port"
	Health      = "health"
	Heap        = "heap"
	Goroutines  = "goroutines"
	Descriptors = "descriptors"
	CPU         = "cpu"
	Replica     = "replica"
	Uncompared  = "uncompared" // the replica could not be compared

	// Inherited is an outage that began before the restart, where the baseline is only searched for outages.
	Inherited = "inherited"
)

// OnRoute returns the key of a finding about one route.
func OnRoute(kind, route string) string { return kind + ":" + RouteKey(route) }

// RouteKey returns a short hash of a route's name, which may contain secrets.
func RouteKey(route string) string {
	sum := sha256.Sum256([]byte(route))
	return fmt.Sprintf("%x", sum[:3])
}

// ErrorsAt returns the key of a raised error rate. level is a power of two, in percent.
func ErrorsAt(level int) string { return fmt.Sprint(Errors, ":", level) }

// ErrorLevel returns the level in a key from ErrorsAt, and 0 for any other key.
func ErrorLevel(key string) (level int) {
	_, _ = fmt.Sscanf(key, Errors+":%d", &level)
	return level
}

// Covers reports whether accepted has key, or the same kind of finding about the whole server.
func Covers(accepted []string, key string) bool {
	kind, _, _ := strings.Cut(key, ":")
	return slices.Contains(accepted, key) || slices.Contains(accepted, kind)
}
