package limits

import "time"

// DefaultDrainBound is the default of restart.Config.DrainBound: how long a drain waits for requests in flight.
const DefaultDrainBound = 10 * time.Second

// SilentRequestWait is how long a restart waits for a slow request that makes no progress, while the server still
// accepts clients.
const SilentRequestWait = 2 * time.Minute
