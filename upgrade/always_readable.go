package upgrade

import "context"

// AlwaysReadable is a [Config.Readable] hook for a server that has no data, or whose data every version can read.
// Unlike a nil hook, it lets crashes after the end of a run roll a new binary back.
func AlwaysReadable(ctx context.Context, version string) error { return nil }
