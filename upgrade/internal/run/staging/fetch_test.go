package staging_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A corruptStore returns different bytes than it was given.
type corruptStore struct {
	archive.Store
	verifies bool // it detects the corruption, as a real store should
}

func (s corruptStore) Open(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	r, size, err := s.Store.Open(ctx, d)
	if err != nil || size < 1<<20 {
		return r, size, err
	}
	b, err := io.ReadAll(r)
	b[len(b)/2] ^= 1
	if s.verifies {
		return &checked{bytes.NewReader(b), archive.Verify(bytes.NewReader(b), d)}, size, err
	}
	return &checked{raw: bytes.NewReader(b)}, size, err
}

// checked optionally verifies the data that is read from start to end.
type checked struct {
	raw    *bytes.Reader
	verify io.Reader
}

func (c *checked) Read(p []byte) (int, error) {
	if c.verify != nil {
		return c.verify.Read(p)
	}
	return c.raw.Read(p)
}

func (c *checked) Seek(offset int64, whence int) (int64, error) {
	c.verify = nil
	return c.raw.Seek(offset, whence)
}

func (c *checked) Close() error { return nil }

// A corrupt download is detected, reported and discarded, and another member is tried.
func TestWrongBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := make(chan struct{})
		c := CrowdWith(t, func(id string, c *upgrade.Config) {
			if id == "m2" {
				c.Archives = decayingStore{c.Archives, bad}
			}
		}, "m1", "m2")
		p := c.Release("1.1.0", 2<<20)
		if _, err := c.Stage("m1", p); err != nil {
			t.Fatal(err)
		}
		close(bad)
		m := c.Join("m3", false)
		good := make(chan struct{})
		m.Wire.Set(func(r *http.Request) error {
			if "http://"+r.URL.Host != c.Members["m1"].Srv.URL {
				return nil
			}
			select {
			case <-good:
				return nil
			default:
				return errors.New("m1 is away")
			}
		}, nil)
		c.Boot(m)
		c.Until("m3 says that it got wrong bytes", func() bool {
			l := c.Report("m3").Lacks
			return l != nil && l.Reason == "WrongBytes" && strings.Contains(l.Text, "m2") && !l.Refused
		})
		close(good)
		c.Until("m3 holds the archive", func() bool { return c.Report("m3").Holds != "" })
		if err := c.Holds("m3", p); err != nil {
			t.Error(err)
		}
		if l := c.Report("m3").Lacks; l != nil {
			t.Errorf("still said: %+v", l)
		}
	})
}

// A decayingStore becomes corrupt once bad is closed.
type decayingStore struct {
	archive.Store
	bad <-chan struct{}
}

func (s decayingStore) Open(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	select {
	case <-s.bad:
		return corruptStore{s.Store, false}.Open(ctx, d)
	default:
		return s.Store.Open(ctx, d)
	}
}

// An archive that becomes corrupt in a member's store is fetched again.
func TestCorruptInTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCrowd(t, "m1", "m2")
		p := c.Release("1.1.0", 1<<20)
		if _, err := c.Stage("m1", p); err != nil {
			t.Fatal(err)
		}
		m := c.Members["m2"]
		m.Stop()
		for info := range m.Blobs.List(t.Context()) {
			if info.Digest != p.Digest {
				m.Blobs.Delete(t.Context(), info.Digest)
			}
		}
		m.Blobs = &recoveringStore{corruptStore{m.Blobs, true}, m.Blobs, p.Digest, sync.Mutex{}, false}
		c.Edit = func(_ string, c *upgrade.Config) {}
		c.Boot(m)
		c.Until("m2 holds it again", func() bool {
			r := c.Report("m2")
			return r.Boot == "m2/2" && r.Holds != "" && len(m.Wire.Asked()) == 2
		})
		if err := c.Holds("m2", p); err != nil {
			t.Error(err)
		}
	})
}

// A recoveringStore is corrupt until the archive is deleted.
type recoveringStore struct {
	corruptStore
	intact  archive.Store
	archive archive.Digest
	mu      sync.Mutex
	healed  bool
}

func (h *recoveringStore) Delete(ctx context.Context, d archive.Digest) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.healed = h.healed || d == h.archive
	return h.intact.Delete(ctx, d)
}

func (h *recoveringStore) Open(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.healed {
		return h.corruptStore.Open(ctx, d)
	}
	return h.intact.Open(ctx, d)
}
