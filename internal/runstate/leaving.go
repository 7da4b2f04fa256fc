package runstate

import (
	"time"

	"github.com/leaderlast/leaderlast/tracking"
)

// Leaving is what the old process of a rolling restart or drain tells the new one. It is in the record, because a
// packaged server has no journal, and a container may come back with another disk.
type Leaving struct {
	// Boot identifies that process. The value is stale unless this is the OldBoot of the restart's turn.
	Boot string `json:"boot"`

	// Machine identifies the boot of its machine, or is "" if the system does not tell.
	Machine string `json:"machine,omitempty"`

	// Stopped is set once the process has been asked to stop.
	Stopped bool `json:"stopped,omitempty"`

	// Routes lists the routes that it served.
	Routes []ServedRoute `json:"routes,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}

// A ServedRoute is a route on which a process has answered requests successfully.
type ServedRoute struct {
	// Name is a pattern of the router, or else a name whose text is masked: see traffic.Mask.
	Name string `json:"name"`

	// Slowest is the longest time that a successful response has recently taken.
	Slowest time.Duration `json:"slowest_ns,omitempty"`

	// Extra preserves the JSON fields that this library version does not know.
	Extra tracking.Extra `json:"-"`
}
