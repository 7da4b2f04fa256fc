package upgrade

import "context"

// AlwaysReadable is a [Config.Readable] hook for a server that has no data, whose data every version can read, or that
// calls [Started.NoWayBack] before each migration. Unlike a nil hook, it vouches for an SQLite or bbolt database, and
// lets crashes after the end of a run roll a new binary back.
func AlwaysReadable(ctx context.Context, version string) error { return nil }
