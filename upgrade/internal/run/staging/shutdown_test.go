package staging_test

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Shutdown is not delayed by a request that waits for changes, or by a member that fetches the archive.
func TestWaitersDoNotDelayShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, p := Begun(t, func(c *Config) { c.MinHealthy = time.Hour })
		<-p.Ended // restarts into the new binary, which is on trial
		p = m.Boot()
		if err := p.Until(t.Context(), func(r runstate.Run) bool { return r.Waiting != nil && r.Waiting.Reason == "Soaking" }); err != nil {
			t.Fatal(err)
		}
		blob, _, err := p.PeerBlob(t.Context(), archive.Digest(m.Run().Archive.Digest))
		if err != nil {
			t.Fatal(err)
		}
		defer blob.Close()
		ended := make(chan error, 1)
		place, err := p.Wait(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		go func() { _, err := p.Wait(t.Context(), place); ended <- err }()
		synctest.Wait()
		began := time.Now()
		p.End()
		WantRefusal(t, <-ended, Unavailable, "ServerEnds")
		if _, err := blob.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "m1 is shutting down") {
			t.Errorf("another member goes on fetching: %v", err)
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("held up for %v", took)
		}
	})
}

// An upload in progress does not delay shutdown.
func TestUploadEndsWithTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewMachine(t).Boot()
		body, send := io.Pipe()
		ended := make(chan error, 1)
		go func() {
			_, err := p.Stage(t.Context(), body, api.StageOptions{Size: 1 << 20})
			body.Close()
			ended <- err
		}()
		for i := range 3 {
			if i == 1 {
				p.End()
			}
			_, _ = send.Write([]byte("more"))
		}
		WantRefusal(t, <-ended, Unavailable, "ServerEnds")
	})
}

// A stallingStore takes an hour to open a blob while stalls is set.
type stallingStore struct {
	archive.Store
	stalls atomic.Bool
}

func (s *stallingStore) Open(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	if s.stalls.Load() {
		if err := wait.For(ctx, time.Hour); err != nil {
			return nil, 0, err
		}
	}
	return s.Store.Open(ctx, d)
}

// Verifying an archive for a request does not delay shutdown, during an upload or right after a restart.
func TestVerifyingEndsWithTheServer(t *testing.T) {
	for name, staged := range map[string]bool{"stage": false, "start": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := NewMachine(t)
				store := &stallingStore{Store: m.Blobs}
				m.Edit = func(c *Config) { c.Archives = store }
				if staged {
					p := m.Boot()
					Stage(t, p, "1.1.0")
					p.End()
				}
				store.stalls.Store(true)
				p, before, began := m.Boot(), m.Run().Status, time.Now()
				time.AfterFunc(time.Second, p.End)
				var err error
				if staged {
					_, err = p.Start(t.Context(), StartOptions{})
				} else {
					err = upload(t, p, "1.1.0", 1, archive.PrivateKey{})
				}
				if took := time.Since(began); took != time.Second {
					t.Errorf("held up for %v", took-time.Second)
				}
				WantRefusal(t, err, Unavailable, "ServerEnds")
				kept := false
				for range store.List(t.Context()) {
					kept = true
				}
				if now := m.Run().Status; now != before || kept != staged {
					t.Errorf("the run is %q and was %q; blobs are kept: %v", now, before, kept)
				}
			})
		})
	}
}
