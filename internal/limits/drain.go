package limits

import "time"

// DefaultDrainBound is the default of restart.Config.DrainBound: how long a drain waits for requests in flight.
const DefaultDrainBound = 10 * time.Second
