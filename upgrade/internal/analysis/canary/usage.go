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
	if u.at.IsZero() {
		u.cpu = read().CPU
		u.at = time.Now()
		return nil
	}
	for _, c := range s.Routes {
		u.requests += c.Begun
	}
	u.seconds++
	if u.seconds < rule.ResourceInterval {
		return nil
	}
	now := read()
	elapsed := time.Since(u.at)
	r := &rule.Resources{
		Heap:        float32(now.Heap) / (1 << 20),
		Goroutines:  float32(max(0, now.Goroutines-2*s.Connections)), // net/http has up to two for each
		Descriptors: float32(max(0, now.Descriptors-s.Connections)),
		CPU:         float32(now.CPU-u.cpu) / float32(elapsed),
		Rate:        float32(u.requests) / float32(elapsed.Seconds()),
	}
	*u = usageSampler{cpu: now.CPU, at: time.Now()}
	return r
}
