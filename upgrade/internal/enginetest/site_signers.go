package enginetest

import (
	"io"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
)

// PublishBy adds a release that only signer has signed, for the platform of the test and for others. The feed itself
// stays signed by Key.
func (s *Site) PublishBy(signer archive.PrivateKey, version string, others ...string) {
	s.T.Helper()
	d := publish.Draft{Manifest: archive.Manifest{Product: "kvd", Version: version}}
	for _, platform := range append(others, guard.Goos+"/"+guard.Goarch) {
		d.Files = append(d.Files, archive.PackFile{
			Name: "bin/" + platform + "/kvd",
			Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(Script(version))), nil },
		})
	}
	trusted := []archive.PublicKey{s.Key.Public(), signer.Public()}
	s.changeAs(publish.Config{Keys: []archive.PrivateKey{signer}, Trusted: trusted}, func(f *publish.Folder) error {
		_, _, err := f.Add(s.T.Context(), d)
		return err
	})
	s.changeAs(publish.Config{Keys: []archive.PrivateKey{s.Key}, Trusted: trusted}, func(*publish.Folder) error { return nil })
}
