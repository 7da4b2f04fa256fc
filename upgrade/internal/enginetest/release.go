package enginetest

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// Script returns a shell script that stands in for a binary. It responds to a probe as the given version of kvd.
func Script(version string) string {
	return fmt.Sprintf(`#!/bin/sh
if [ -n "$LEADERLAST_PROBE" ]; then
	echo '{"nonce":"'"${LEADERLAST_PROBE#*:}"'","product":"kvd","version":"%s","os":"%s","arch":"%s",' \
		'"reads":[1],"writes":1,"features":"%s"}' >&3
	exit 0
fi
echo %s
`, version, guard.Goos, guard.Goarch, features.Label, version)
}

// Packed returns an unsigned archive of version.
func Packed(t *testing.T, version string) []byte {
	t.Helper()
	return PackedAs(t, version, Script(version))
}

// PackedAs returns an unsigned archive of version whose binary has the given contents.
func PackedAs(t *testing.T, version, binary string) []byte {
	t.Helper()
	return PackedWith(t, archive.Manifest{Product: "kvd", Version: version, Counter: 1}, binary)
}

// PackedWith returns an unsigned archive with the given manifest and binary.
func PackedWith(t *testing.T, manifest archive.Manifest, binary string) []byte {
	t.Helper()
	var b bytes.Buffer
	_, err := archive.Pack(&b, archive.PackConfig{
		Manifest: manifest,
		Files: []archive.PackFile{{
			Name: "bin/" + guard.Goos + "/" + guard.Goarch + "/kvd",
			Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(binary)), nil },
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// Stage stages an unsigned archive of version on p, and fails the test on an error.
func Stage(t *testing.T, p *Proc, version string) {
	t.Helper()
	if _, err := p.Stage(t.Context(), strings.NewReader(string(Packed(t, version))), api.StageOptions{By: "jane",
		Size: -1}); err != nil {
		t.Fatal(err)
	}
}
