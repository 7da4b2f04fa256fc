//go:build !unix

package traffic

import "time"

// cpuTime returns 0, because the CPU time of this process is measured only on Unix.
func cpuTime() time.Duration { return 0 }
