package capabilities_test

import (
	"os"
	"testing"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/capabilities/capabilitiestest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

func TestCopier(t *testing.T) {
	hosttest.Needs(t, os.Geteuid() == 0, "root")
	capabilitiestest.TestCopier(t, func(t *testing.T) capabilitiestest.Setup {
		return capabilitiestest.Setup{Copier: capabilities.File{Command: "false"}}
	})
}
