//go:build !unix

package watchdog

import "github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"

// CanWatch reports whether this operating system has what a watcher needs.
const CanWatch = false

// Run returns: no process here was started to watch.
func Run(guard.Identity, guard.Back) {}
