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
	Heap        = "heap"
	Goroutines  = "goroutines"
	Descriptors = "descriptors"
	CPU         = "cpu"
	Replica     = "replica"
)

// OnRoute returns the key of a finding about one route. It has only a short hash of the name, which may contain secrets.
func OnRoute(kind, route string) string {
	sum := sha256.Sum256([]byte(route))
	return fmt.Sprintf("%s:%x", kind, sum[:3])
}

// Covers reports whether accepted has key, or the same kind of finding about the whole server.
func Covers(accepted []string, key string) bool {
	kind, _, _ := strings.Cut(key, ":")
	return slices.Contains(accepted, key) || slices.Contains(accepted, kind)
}
