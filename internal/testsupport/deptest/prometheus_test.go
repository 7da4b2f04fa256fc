package deptest

import (
	"os"
	"strings"
	"testing"
)

// The Prometheus client adds four megabytes to a binary, so only applications that import metrics link it.
func TestNoPrometheus(t *testing.T) {
	files, err := Load(os.DirFS("../../.."))
	if err != nil {
		t.Fatal(err)
	}
	for pkg, links := range map[string]bool{
		"upgrade": false, "upgrade/httpapi": false, "upgrade/httpserver": false, "upgrade/daemon": false,
		"upgrade/notify": false, "upgrade/metrics": true,
	} {
		_, others := Reach(files, pkg)
		if got := strings.Contains(strings.Join(others, " "), prometheus); got != links {
			t.Errorf("%s links Prometheus: %v, of %q", pkg, got, others)
		}
	}
}
