//go:build !linux

package proctest

// Guard does nothing here: the tests that start servers run on Linux.
func Guard() {}
