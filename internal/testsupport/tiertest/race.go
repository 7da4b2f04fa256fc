//go:build race

package tiertest

// Race reports whether the race detector is on.
const Race = true
