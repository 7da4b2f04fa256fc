package servertest

import (
	"bytes"
	"cmp"
	"path"
	"runtime"

	"github.com/leaderlast/leaderlast/archive"
)

// A Release describes an archive with one binary.
type Release struct {
	Manifest archive.Manifest
	Binary   string               // file to pack, under the name of the product
	Arch     string               // its architecture; this machine's if ""
	Keys     []archive.PrivateKey // each signs the archive
}

// Pack writes the archive of r to the file Path(name).
func (s *Server) Pack(name string, r Release) {
	s.Helper()
	packed, err := r.pack()
	s.Must(err)
	s.WriteFile(name, packed, 0o644)
}

func (r Release) pack() ([]byte, error) {
	member := path.Join("bin", runtime.GOOS, cmp.Or(r.Arch, runtime.GOARCH), r.Manifest.Product)
	files := []archive.PackFile{{Name: member, Path: r.Binary}}
	return Pack(archive.PackConfig{Manifest: r.Manifest, Files: files, Stored: true}, r.Keys...)
}

// Pack returns the archive of c, signed by each of keys.
func Pack(c archive.PackConfig, keys ...archive.PrivateKey) ([]byte, error) {
	packed := new(bytes.Buffer)
	if _, err := archive.Pack(packed, c); err != nil {
		return nil, err
	}
	for _, key := range keys {
		unsigned := bytes.NewReader(packed.Bytes())
		packed = bytes.NewBuffer(make([]byte, 0, unsigned.Size()+4096))
		if err := archive.Sign(packed, unsigned, unsigned.Size(), key, ""); err != nil {
			return nil, err
		}
	}
	return packed.Bytes(), nil
}
