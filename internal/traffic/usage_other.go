//go:build !unix

package traffic

import "time"

func cpuTime() time.Duration { return 0 }
