package upgradecmd

import (
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
)

// The file is not an archive, so a command that read it first would report that instead of its size.
func TestSizeIsCheckedFirst(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("a.zip", make([]byte, 1000), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"", "stage", "check", "plan", "inspect"} {
		for limit, refused := range map[int64]bool{999: true, 1000: false, 0: false} {
			r := run(t, setup{script: "alone", args: strings.Fields("upgrade " + command + " a.zip"),
				change: func(s *script) { s.Begin.Status["max_archive"] = limit },
				config: func(c *Config) { c.MaxArchive = limit }})
			stderr := flat(r.err.String())
			if r.code != CodeRefused || strings.Contains(stderr, "raise MaxArchive") != refused || strings.Contains(stderr, "NotAnArchive") == refused {
				t.Errorf("with a limit of %d:\n%s", limit, r.text())
			}
			if slices.ContainsFunc(r.server.asked, func(asked string) bool { return !strings.HasSuffix(asked, "/status") }) {
				t.Errorf("%s has asked %q", command, r.server.asked)
			}
		}
	}
}

// The host sends only the start of the file, so a command that downloads it first reports a failed download.
func TestAnnouncedSizeIsCheckedFirst(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") != "" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Length", "600000000")
		w.Write(make([]byte, 1000))
	}))
	defer site.Close()
	script := loadScript(t, "alone")
	script.Begin.Status["max_archive"] = 500_000_000
	r := &running{setup: setup{single: true, server: newFakeServer(t, script)}}
	defer r.server.stop()
	root := r.root(t)
	root.SetArgs([]string{"upgrade", "stage", site.URL + "/a.zip"})
	if ExitCode(root.Execute()) != CodeRefused || !strings.Contains(flat(r.err.String()), "raise MaxArchive") {
		t.Error(r.text())
	}
}
