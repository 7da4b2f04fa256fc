package rule

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// ResourceInterval is the number of seconds between two samples of Resources.
const ResourceInterval = 5

// The kinds of resource, which index Judge.resources.
const (
	heapUse = iota
	goroutineUse
	descriptorUse
	cpuUse

	resourceKinds
)

// resourceKeys has the key of the finding for each kind of resource.
var resourceKeys = [resourceKinds]string{
	heapUse:       finding.Heap,
	goroutineUse:  finding.Goroutines,
	descriptorUse: finding.Descriptors,
	cpuUse:        finding.CPU,
}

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
		Heap:        max(r.Heap*limits.PeakDecay, next.Heap),
		Goroutines:  max(r.Goroutines*limits.PeakDecay, next.Goroutines),
		Descriptors: max(r.Descriptors*limits.PeakDecay, next.Descriptors),
		CPU:         max(r.CPU*limits.PeakDecay, next.CPU),
		Rate:        max(r.Rate*limits.PeakDecay, next.Rate),
	}
}

// AddResources compares a sample of the new binary's resource use with the baseline. The next call of Add includes the
// result. collect asks the caller for a garbage collection before the next sample.
func (j *Judge) AddResources(r Resources) (collect bool) {
	// Resources are not compared for a leader, which does work that the baseline lacks. Nor are they if only outages
	// are judged, or if the baseline has too few samples.
	if j.Leads || j.OnlyOutages || j.base.Samples < limits.MinResourceSamples {
		return false
	}

	// A binary that has had more requests than the previous one may use more in proportion.
	old := j.base.Peak
	j.peakRate = max(j.peakRate, r.Rate)
	factor := limits.ResourceFactor * max(1, j.peakRate/max(old.Rate, 1))

	compare := func(kind int, used, oldPeak, margin float32, format string) {
		excessive := used > factor*oldPeak+margin
		j.resources[kind].add(excessive)
		if excessive {
			j.resources[kind].cause = Finding{Text: fmt.Sprintf(format, used, oldPeak)}
		}
	}

	heapScoreBefore := j.resources[heapUse].points
	compare(heapUse, r.Heap, old.Heap, limits.HeapMargin,
		"uses %.0f MiB of heap, up from at most %.0f MiB")
	compare(goroutineUse, r.Goroutines, old.Goroutines, limits.GoroutineMargin,
		"runs %.0f goroutines, up from at most %.0f")
	compare(descriptorUse, r.Descriptors, old.Descriptors, limits.DescriptorMargin,
		"holds %.0f file descriptors, up from at most %.0f")
	compare(cpuUse, r.CPU, old.CPU, limits.CPUMargin,
		"uses %.2f CPU cores, up from at most %.2f")

	return j.wantsCollection(heapScoreBefore)
}

// wantsCollection reports whether a garbage collection is needed, given the heap's score before the latest sample. The
// heap size comes from the last collection, and a quiet process seldom collects. So one is needed when the heap first
// looks too large, and again just before that raises the alarm.
func (j *Judge) wantsCollection(scoreBefore int) bool {
	points := j.resources[heapUse].points
	if points <= scoreBefore {
		return false
	}
	return points == 1 || points == limits.AlarmScore-1
}
