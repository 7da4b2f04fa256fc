package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/termtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A good deploy of the README's server, under traffic, leaves at most ten lines on a terminal of 80 columns.
func TestGoodDeployIsBrief(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const maxLines = 10
	const baselineLength = 12 * time.Second

	server := installWithHandlers(t)
	server.Start(server.Command("./hello"))
	request := func() error {
		_, err := greeting(server)
		return err
	}
	server.Await("the server answers", func() bool { return request() == nil })
	stopTraffic := server.StartTraffic(request)
	defer stopTraffic()
	began := time.Now()
	server.Await("canary analysis has a baseline", func() bool { return time.Since(began) > baselineLength })

	screen, code := termtest.Run(t, server.Command("sh", "-c", "stty cols 80 && exec ./hello upgrade 1.1.0.zip"))

	if code != 0 || !strings.Contains(screen, "Canary   passed") {
		t.Fatalf("exit code %d:\n%s", code, screen)
	}
	if lines := len(strings.Split(strings.TrimSpace(screen), "\n")); lines > maxLines {
		t.Errorf("the deploy leaves %d lines, want at most %d:\n%s", lines, maxLines, screen)
	}
	if !regexp.MustCompile(`Next: +\S+ upgrade status`).MatchString(screen) {
		t.Errorf("the first next step is not to look at the status:\n%s", screen)
	}
}
