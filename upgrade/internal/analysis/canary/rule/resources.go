package rule

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/limits"
)

// ResourceInterval is the number of seconds between two samples of Resources.
const ResourceInterval = 5

// Resources is one sample of a process's resource use.
type Resources struct {
	Heap        float32 `json:"heap_mib"`
	Goroutines  float32 `json:"goroutines"`  // beyond those of connections
	Descriptors float32 `json:"descriptors"` // likewise
	CPU         float32 `json:"cpu"`         // cores
	Rate        float32 `json:"rate"`        // requests per second, which explain the others
}

// peak updates the peak resource use r with the sample next, and returns the result. Old peaks fade a little with each
// sample, so that the baseline reflects recent load.
func (r Resources) peak(next Resources) Resources {
	return Resources{
		Heap: max(r.Heap*limits.PeakDecay, next.Heap), Goroutines: max(r.Goroutines*limits.PeakDecay, next.Goroutines),
		Descriptors: max(r.Descriptors*limits.PeakDecay, next.Descriptors), CPU: max(r.CPU*limits.PeakDecay, next.CPU),
		Rate: max(r.Rate*limits.PeakDecay, next.Rate),
	}
}

// AddResources compares a sample of the new binary's resource use with the baseline. The next call of Add includes the
// result.
//
// The heap size comes from the last garbage collection, and a quiet process seldom collects. collect therefore asks the
// caller for a collection before the next sample: when the heap first looks too large, and again before that raises the
// alarm.
func (j *Judge) AddResources(r Resources) (collect bool) {
	if j.Leads || j.OnlyOutages || j.base.Samples < limits.MinResourceSamples {
		return false
	}
	heapBefore := j.resources[0].points
	old := j.base.Peak
	j.peakRate = max(j.peakRate, r.Rate)
	factor := limits.ResourceFactor * max(1, j.peakRate/max(old.Rate, 1))
	for i, g := range [...]struct {
		now, old, floor float32
		format          string
	}{
		{r.Heap, old.Heap, limits.HeapMargin, "uses %.0f MiB of heap, up from at most %.0f MiB"},
		{r.Goroutines, old.Goroutines, limits.GoroutineMargin, "runs %.0f goroutines, up from at most %.0f"},
		{r.Descriptors, old.Descriptors, limits.DescriptorMargin, "holds %.0f file descriptors, up from at most %.0f"},
		{r.CPU, old.CPU, limits.CPUMargin, "uses %.2f CPU cores, up from at most %.2f"},
	} {
		excessive := g.now > factor*g.old+g.floor
		j.resources[i].add(excessive)
		if excessive {
			j.resources[i].cause = Finding{Text: fmt.Sprintf(g.format, g.now, g.old)}
		}
	}
	heap := j.resources[0].points
	return heap > heapBefore && (heap == 1 || heap == limits.AlarmScore-1)
}
