package main

import (
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/showtest"
)

// The manual quotes compiled code: the wiring of this server, and of one without package httpserver.
func TestWiring(t *testing.T) {
	const page, manual = "../../docs/reference/examples.md", "../../docs/reference/manual-wiring.md"
	if !showtest.Wiring(t, "upgrade.go", page, "wire") {
		t.Errorf("no Go block of %s shows func (s *server) wire", page)
	}
	if !showtest.Wiring(t, "../../upgrade/example_test.go", manual, "serve", "upgrades") {
		t.Errorf("no Go block of %s shows func serve", manual)
	}
}
