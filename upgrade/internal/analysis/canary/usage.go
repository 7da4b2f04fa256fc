package canary

import (
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
)

// A usageSampler turns the usage of the process into a sample for the rule, every few seconds.
type usageSampler struct {
	seconds  int
	requests int64
	cpu      time.Duration // at the last sample
	at       time.Time     // of the last sample; zero before the first
}

// next takes a second of traffic. It returns nil unless a sample is due. read may be nil.
func (u *usageSampler) next(read func() traffic.Usage, s traffic.Sample) *rule.Resources {
	if read == nil {
		return nil
	}
	if u.at.IsZero() {
		u.cpu, u.at = read().CPU, time.Now()
		return nil
	}
	for _, c := range s.Routes {
		u.requests += c.Begun
	}
	if u.seconds++; u.seconds < rule.ResourceInterval {
		return nil
	}
	now, elapsed := read(), time.Since(u.at)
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
