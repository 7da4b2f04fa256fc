package main

import (
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/showtest"
)

// A member of a cluster is wired in under 60 lines. Where docs/cluster.md shows
// them, it shows those that are compiled here.
func TestWiring(t *testing.T) {
	showtest.Wiring(t, "upgrade.go", 59, "../../docs/cluster.md", "join", "upgrades")
}
