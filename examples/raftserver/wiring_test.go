package main

import (
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/showtest"
)

// A cluster member needs under 60 lines of wiring. If docs/guides/cluster.md quotes them, it must do so exactly.
func TestWiring(t *testing.T) {
	showtest.Wiring(t, "upgrade.go", 59, "../../docs/guides/cluster.md", "join", "upgrades")
}
