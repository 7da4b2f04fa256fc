package enginetest

import (
	"io"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/publish"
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
	for _, key := range []archive.PrivateKey{signer, s.Key} {
		f, err := publish.Open(s.T.Context(), publish.Config{
			Dir: s.Dir, Product: "kvd", Keys: []archive.PrivateKey{key}, Trusted: []archive.PublicKey{s.Key.Public(), signer.Public()},
		})
		if err != nil {
			s.T.Fatal(err)
		}
		if f.Feed.Find(version) == nil {
			_, _, err = f.Add(s.T.Context(), d)
		}
		if err == nil {
			err = f.Save()
		}
		if f.Close(); err != nil {
			s.T.Fatal(err)
		}
	}
}
