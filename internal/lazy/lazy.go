// Package lazy defers initialization until first use. Work done during package initialization delays every restart of a
// server, while its clients wait.
package lazy

import (
	"regexp"
	"sync"
)

// Regexp returns a function that compiles text with regexp.MustCompile on its first call, and caches the result.
func Regexp(text string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })
}
