//go:build unix && !linux

package durable

import (
	"syscall"
	"time"
)

// changeTime returns the zero time, because each system has another name for the ctime field. Callers then compare file
// contents instead.
func changeTime(*syscall.Stat_t) time.Time { return time.Time{} }
