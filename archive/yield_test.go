package archive

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strconv"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/schedtest"
)

func TestPutYieldsToTheApplication(t *testing.T) {
	store, err := OpenDir(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Put(t.Context(), "", schedtest.NewApp(t)); err != nil {
		t.Fatal(err)
	}
}

// Reading a tar yields to the application even if no single file takes long.
func TestTarYieldsToTheApplication(t *testing.T) {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	w := tar.NewWriter(z)
	for n := range schedtest.Steps {
		if err := w.WriteHeader(&tar.Header{Name: strconv.Itoa(n), Mode: 0o644}); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(w.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	app, c := schedtest.NewApp(t), container{format: TarGzip, size: int64(packed.Len()), maxUnpacked: 1 << 20}
	err := c.walk(bytes.NewReader(packed.Bytes()), func(entry, io.Reader) error {
		app.Step()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
