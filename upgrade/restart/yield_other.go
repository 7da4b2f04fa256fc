//go:build !unix

package restart

import "runtime"

// yield lets other goroutines run.
func yield() { runtime.Gosched() }
