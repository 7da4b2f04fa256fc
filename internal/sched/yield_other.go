//go:build !unix

package sched

import "runtime"

// Yield lets other goroutines run.
func Yield() { runtime.Gosched() }
