package archivetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing/iotest"

	"github.com/leaderlast/leaderlast/archive"
)

// blob returns n deterministic bytes that differ for each seed.
func blob(seed string, n int) []byte {
	b := make([]byte, 0, n+64)
	for d := archive.DigestOf([]byte(seed)); len(b) < n; d = archive.DigestOf([]byte(d)) {
		b = append(b, d.Hex()...)
	}
	return b[:n]
}

// put stores b in s, and checks the digest that Put returns.
func put(ctx context.Context, s archive.Store, b []byte) error {
	d, err := s.Put(ctx, archive.DigestOf(b), bytes.NewReader(b))
	if err == nil && d != archive.DigestOf(b) {
		err = fmt.Errorf("Put returns the digest %q of another blob", d)
	}
	return err
}

// checkHas returns an error unless b can be read back from s under its digest.
func checkHas(ctx context.Context, s archive.Store, b []byte) error {
	r, _, err := s.Open(ctx, archive.DigestOf(b))
	if err != nil {
		return err
	}
	defer r.Close()
	return sameBytes(r, b)
}

// sameBytes reads r to the end, and returns an error unless it yields want.
func sameBytes(r io.Reader, want []byte) error {
	got, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("read %d bytes, which are not the %d expected", len(got), len(want))
	}
	return nil
}

// checkEmpty returns an error if s lists any blob, or can open one of names.
func checkEmpty(ctx context.Context, s archive.Store, names ...archive.Digest) error {
	for _, d := range names {
		if r, _, err := s.Open(ctx, d); err == nil {
			r.Close()
			return fmt.Errorf("%s can be opened", d)
		}
	}
	all, err := list(ctx, s)
	if err != nil {
		return err
	}
	if len(all) > 0 {
		return fmt.Errorf("listed in a store that should be empty: %v", all)
	}
	return nil
}

// list returns the sizes of all blobs in s, or an error if one is listed twice.
func list(ctx context.Context, s archive.Store) (map[archive.Digest]int64, error) {
	all := make(map[archive.Digest]int64)
	for info, err := range s.List(ctx) {
		if err != nil {
			return nil, err
		}
		if _, dup := all[info.Digest]; dup {
			return nil, fmt.Errorf("%s is listed twice", info.Digest)
		}
		all[info.Digest] = info.Size
	}
	return all, nil
}

var errBreak = errors.New("archivetest: the reader breaks here")

// failingReader returns a reader that yields b and then errBreak.
func failingReader(b []byte) io.Reader {
	return io.MultiReader(bytes.NewReader(b), iotest.ErrReader(errBreak))
}

// A cancellingReader calls cancel when it is read, and keeps yielding zeros until left is used up.
type cancellingReader struct {
	cancel func()
	left   int64
}

// Read cancels the context of the Put under test, but yields up to c.left more zero bytes, so that the store must
// notice the cancellation itself.
func (c *cancellingReader) Read(p []byte) (int, error) {
	c.cancel()
	if c.left == 0 {
		return 0, io.EOF
	}
	n := min(int64(len(p)), c.left)
	clear(p[:n])
	c.left -= n
	return int(n), nil
}

// A barrierReader reports its first Read on in, and blocks it until all is closed, so that several Puts overlap.
type barrierReader struct {
	io.Reader
	in  chan<- struct{}
	all <-chan struct{}
}

// Read announces its first call on m.in and then waits for m.all, so that several calls of Put are certain to overlap.
func (m *barrierReader) Read(p []byte) (int, error) {
	if m.in != nil {
		m.in <- struct{}{}
		m.in = nil
		<-m.all
	}
	return m.Reader.Read(p)
}
