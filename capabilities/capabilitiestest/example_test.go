package capabilitiestest_test

import (
	"testing"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/capabilities/capabilitiestest"
)

// Testing a capabilities.Copier takes one call. The test runs as root, so that it can give the source files
// capabilities.
func ExampleTestCopier() {
	_ = func(t *testing.T) {
		capabilitiestest.TestCopier(t, func(t *testing.T) capabilitiestest.Setup {
			return capabilitiestest.Setup{Copier: capabilities.File{Command: "/usr/local/bin/give-capabilities"}}
		})
	}
}
