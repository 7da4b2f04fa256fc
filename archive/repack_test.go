package archive_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/archivertest"
)

func repack(t testing.TB, b []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := archive.Repack(&out, bytes.NewReader(b), int64(len(b))); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestRepackReproducesPackAndSign(t *testing.T) {
	eachFormat(t, func(t *testing.T, c archive.PackConfig) {
		packed, _ := pack(t, c)
		signed := sign(t, packed, newKey(t), "")

		if !bytes.Equal(repack(t, packed), packed) {
			t.Error("the output of Pack has changed")
		}
		if !bytes.Equal(repack(t, signed), signed) {
			t.Error("the output of Sign has changed")
		}
	})
}

func TestRepackKeepsTheReleaseAndItsSignature(t *testing.T) {
	p := publish(t)
	for name, tool := range archivertest.Tools {
		t.Run(name, func(t *testing.T) {
			release, contents, err := p.check(t, repack(t, tool(t, p.within("My Release"))))
			if err != nil {
				t.Fatal(err)
			}
			p.compare(t, release, contents)
		})
	}
}

func TestRepackDropsUnverifiedBytes(t *testing.T) {
	const secret = "unverified"
	files := []archivertest.ZipFile{
		{Name: serverPath, Content: server, Comment: secret, Extra: archivertest.ExtraField(0x7075, secret)},
		{Name: "hidden", NoCentral: true, Content: secret},
		{Name: ".DS_Store", Content: secret},
	}
	b := releaseZip(files, archivertest.ZipEnd{Gap: []byte(secret), Comment: secret, Trailer: []byte(secret)})

	if bytes.Contains(repack(t, b), []byte(secret)) {
		t.Error("the output has bytes that belong to no file of the release")
	}
}

// Neither Pack nor Sign writes metadata that Check would refuse.
func TestLimitsOfMetadataAreKept(t *testing.T) {
	config := packConfig(t, archive.Zip, true)
	signed, _ := pack(t, config)
	for range 16 {
		signed = sign(t, signed, newKey(t), "")
	}
	err := archive.Sign(io.Discard, bytes.NewReader(signed), int64(len(signed)), newKey(t), "")
	wantReason(t, err, archive.TooManyFiles)

	empty := func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("")), nil }
	for i := range 240 {
		config.Files = append(config.Files, archive.PackFile{Name: fmt.Sprintf("%0240d", i), Open: empty})
	}
	_, err = archive.Pack(io.Discard, config)
	wantReason(t, err, archive.TooLarge)
}
