package staging_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Unstaging cancels the members' downloads, and leaves no files behind.
func TestRemovedMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCrowd(t, "m1", "m2", "m3")
		arrived := make(chan struct{}, 8)
		c.Members["m3"].Wire.Set(nil, func(r *http.Request, resp *http.Response) {
			if IsBlob(r) {
				resp.Body = &gated{resp.Body, nil, r.Context()}
				arrived <- struct{}{}
			}
		})
		staged := make(chan error, 1)
		p := c.Release("1.1.0", 1<<20)
		go func() { _, err := c.Stage("m1", p); staged <- err }()
		<-arrived
		if err := c.Members["m2"].Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		WantRefusal(t, <-staged, upgrade.Conflict, "Unstaged")
		emptyEverywhere(c)
	})
}

// A member that was down when the archive was unstaged deletes its copy when it returns.
func TestDownDuringRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCrowd(t, "m1", "m2", "m3")
		p := c.Release("1.1.0", 1<<20)
		if _, err := c.Stage("m1", p); err != nil {
			t.Fatal(err)
		}
		m := c.Members["m3"]
		m.Stop()
		if err := c.Members["m1"].Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := c.Holds("m3", p); err != nil {
			t.Fatalf("it was not away: %v", err)
		}
		c.Boot(m)
		emptyEverywhere(c)
	})
}

// Blobs that reach the store after the sweep of an unstaged archive are deleted too, whether they were being downloaded
// or unpacked.
func TestRemovedWhileItIsWritten(t *testing.T) {
	for _, what := range []string{"archive", "component"} {
		InBubble(t, what, func(t *testing.T) {
			arrived, written := make(chan struct{}), make(chan struct{})
			slow := &delayedStore{
				open:    make(chan struct{}),
				arrived: sync.OnceFunc(func() { close(arrived) }), written: sync.OnceFunc(func() { close(written) }),
			}
			c := CrowdWith(t, func(id string, c *upgrade.Config) {
				if id == "m2" {
					slow.Store = c.Archives
					c.Archives = slow
				}
			}, "m1", "m2")
			// A tar archive is opened only once for unpacking, so it can be removed meanwhile.
			p := archivetest.Release(t, archivetest.Spec{Product: "kvd", Program: "kvd", Version: "1.1.0", Key: c.Key,
				Format: archive.TarGzip})
			slow.holdsUp = func(d archive.Digest) bool {
				if what == "archive" {
					return d == p.Digest
				}
				return d != p.Digest && d != p.Release().Sums // these are put before that opening
			}
			staged := make(chan error, 1)
			go func() { _, err := c.Stage("m1", p); staged <- err }()
			<-arrived
			if err := c.Members["m2"].Unstage(t.Context(), api.UnstageOptions{}); err != nil {
				t.Fatal(err)
			}
			emptyEverywhere(c) // m2 has swept
			close(slow.open)
			WantRefusal(t, <-staged, upgrade.Conflict, "Unstaged")
			<-written
			emptyEverywhere(c)
		})
	}
}

// A delayedStore reads the blobs for which holdsUp is true, and writes them when it is released, even if the caller has
// cancelled.
type delayedStore struct {
	archive.Store
	holdsUp func(archive.Digest) bool
	open    chan struct{}

	arrived, written func()
}

func (s *delayedStore) Put(ctx context.Context, want archive.Digest, r io.Reader) (archive.Digest, error) {
	if !s.holdsUp(want) {
		return s.Store.Put(ctx, want, r)
	}
	b, err := io.ReadAll(r)
	if err != nil {
		return "", err
	}
	s.arrived()
	<-s.open
	defer s.written()
	return s.Store.Put(context.WithoutCancel(ctx), want, bytes.NewReader(b))
}

// emptyEverywhere waits until nothing is left in any store.
func emptyEverywhere(c *Crowd) {
	c.T.Helper()
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) { // a store does not signal deletions
		left := ""
		for id := range c.Members {
			if !c.Empty(id) {
				left += " " + id
			}
		}
		if left == "" {
			return
		}
		if time.Now().After(end) {
			c.T.Fatalf("something is left in the stores of%s", left)
		}
	}
}
