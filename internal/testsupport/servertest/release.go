package servertest

import (
	"bytes"
	"path"
	"runtime"

	"github.com/leaderlast/leaderlast/archive"
)

// A Release describes an archive with one binary for this platform.
type Release struct {
	Manifest archive.Manifest
	Binary   string               // file to pack, under the name of the product
	Keys     []archive.PrivateKey // each signs the archive
}

// Pack writes the archive of r to the file Path(name).
func (s *Server) Pack(name string, r Release) {
	s.Helper()
	member := path.Join("bin", runtime.GOOS, runtime.GOARCH, r.Manifest.Product)
	files := []archive.PackFile{{Name: member, Path: r.Binary}}
	packed := new(bytes.Buffer)
	_, err := archive.Pack(packed, archive.PackConfig{Manifest: r.Manifest, Files: files, Stored: true})
	s.Must(err)
	for _, key := range r.Keys {
		unsigned := bytes.NewReader(packed.Bytes())
		packed = new(bytes.Buffer)
		s.Must(archive.Sign(packed, unsigned, unsigned.Size(), key, ""))
	}
	s.WriteFile(name, packed.Bytes(), 0o644)
}
