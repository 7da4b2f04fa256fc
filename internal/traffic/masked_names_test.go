package traffic

import (
	"strings"
	"testing"
)

func TestMaskedNamesFindTheirRequests(t *testing.T) {
	for _, c := range []struct{ name, method, path, otherPath string }{
		{"GET /bot/secret/updates", "GET", "/bot/secret/updates", "/bot/other/updates"},
		{"PUT /secret/:id/*", "PUT", "/secret/123456/a", "/secret/word/a"},
		{"GET /secret/...", "GET", "/secret/a/b", "/other/a/b"},
		{"secret.Service/Get", "", "secret.Service/Get", "secret.Service/Put"},
	} {
		masked := Mask(c.name)
		if strings.Contains(masked, "secret") || !IsMasked(masked) {
			t.Errorf("%s is masked as %s", c.name, masked)
		}

		meter := New()
		meter.Watch(PreviousProcess, []string{masked})
		meter.begin(c.method, c.path)
		meter.begin(c.method, c.otherPath)

		counted := meter.Take().In(PreviousProcess).Routes
		if counted[masked].Begun != 1 || counted[Other].Begun != 1 {
			t.Errorf("%s: counted %+v", c.name, counted)
		}
	}
}
