package canary

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

// A usageSampler samples the resource use of the process every rule.ResourceInterval seconds.
type usageSampler struct {
	seconds  int
	requests int64
	cpu      time.Duration // CPU time at the last sample
	at       time.Time     // time of the last sample; zero before the first
}

// next is called with each second of traffic. When a sample is due, it returns the resource use from read, excluding
// what open connections need. Otherwise, or if read is nil, it returns nil.
func (u *usageSampler) next(read func() traffic.Usage, s traffic.Sample) *rule.Resources {
	if read == nil {
		return nil
	}
	if u.at.IsZero() { // the first call only starts the interval
		u.cpu = read().CPU
		u.at = time.Now()
		return nil
	}

	for _, counts := range s.Routes {
		u.requests += counts.Begun
	}
	u.seconds++
	if u.seconds < rule.ResourceInterval {
		return nil
	}

	usage := read()
	elapsed := time.Since(u.at)
	resources := &rule.Resources{
		Heap:        float32(usage.Heap) / (1 << 20),
		Goroutines:  float32(max(0, usage.Goroutines-2*s.Connections)), // net/http has up to two for each
		Descriptors: float32(max(0, usage.Descriptors-s.Connections)),
		CPU:         float32(usage.CPU-u.cpu) / float32(elapsed),
		Rate:        float32(u.requests) / float32(elapsed.Seconds()),
	}

	*u = usageSampler{cpu: usage.CPU, at: time.Now()}
	return resources
}
