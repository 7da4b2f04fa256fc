package main

import (
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/showtest"
)

// The manual quotes compiled code: the wiring of a server without package httpserver.
func TestWiring(t *testing.T) {
	const manual = "../../docs/reference/manual-wiring.md"
	if !showtest.Wiring(t, "../../upgrade/example_test.go", manual, "serve", "upgrades") {
		t.Errorf("no Go block of %s shows func serve", manual)
	}
}
