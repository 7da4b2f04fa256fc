package upgradetest

import (
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/nextupgrade"
)

// The binaries that a rehearsal drives report two facts only as text.

// reportsLostFeed reports whether a line of the transcript warns that the new version has no feed address.
func reportsLostFeed(line string) bool { return strings.Contains(line, nextupgrade.LostFeed) }

// reportsLostServer reports whether the output of a failed command shows that it could not reconnect to the server.
func reportsLostServer(output string) bool { return strings.Contains(output, "still trying") }
