package upgrade_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// A binary whose name differs from that in the archive is upgraded, and keeps its name. The archive is searched for the
// file name, then ProgramName, then the product.
func TestBinaryUnderAnotherName(t *testing.T) {
	const client = "#!/bin/sh\necho a client, no server\n"
	for name, c := range map[string]struct {
		set   string
		files map[string]string // in the archive
	}{
		"the name of its file": {"server", map[string]string{"kvd-1.0.0": Script("1.1.0"), "server": client,
			"kvd": client}},
		"the name that is set": {"server", map[string]string{"server": Script("1.1.0"), "kvd": client}},
		"the product":          {"server", map[string]string{"kvd": Script("1.1.0"), "other": client}},
	} {
		InBubble(t, name, func(t *testing.T) {
			m := NewMachine(t)
			path := filepath.Join(filepath.Dir(m.Path), "kvd-1.0.0")
			if err := os.Rename(m.Path, path); err != nil {
				t.Fatal(err)
			}
			m.Path = path
			m.Edit = func(config *Config) { config.ProgramName = c.set }
			p := m.Boot()
			var b bytes.Buffer
			pack := archive.PackConfig{Manifest: archive.Manifest{Product: "kvd", Version: "1.1.0", Counter: 1}}
			for name, text := range c.files {
				pack.Files = append(pack.Files, archive.PackFile{Name: "bin/" + guard.Goos + "/" + guard.Goarch + "/" + name,
					Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil }})
			}
			if _, err := archive.Pack(&b, pack); err != nil {
				t.Fatal(err)
			}
			if _, err := p.Stage(t.Context(), &b, api.StageOptions{Size: -1}); err != nil {
				t.Fatal(err)
			}
			report, err := p.Check(t.Context(), api.CheckOptions{})
			if err != nil || !report.Ready {
				t.Errorf("check: %+v, %v", report.Checks, err)
			}
			if _, err := p.Start(t.Context(), StartOptions{}); err != nil {
				t.Fatal(err)
			}
			<-p.Ended
			if r := m.RunToEnd(); r.Status != "finished" || m.Installed() != "1.1.0" {
				t.Errorf("%s, and %s is installed:\n%s", r.Status, m.Installed(), m.Transcript())
			}
			synctest.Wait()
		})
	}
}
