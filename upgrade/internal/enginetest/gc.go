package enginetest

import "runtime/debug"

// Simulated members allocate much and keep little. With the default setting, their tests would spend a third of their
// time collecting garbage.
func init() { debug.SetGCPercent(400) }
