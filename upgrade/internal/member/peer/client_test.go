package peer_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// A holder sends an archive in pieces.
type holder struct {
	size  int64
	piece int
	every time.Duration
}

func (h holder) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, ContentLength: h.size,
		Body: &pieces{holder: h, ctx: r.Context(), left: h.size}}, nil
}

type pieces struct {
	holder
	ctx  context.Context
	left int64
}

func (p *pieces) Read(b []byte) (int, error) {
	if p.left == 0 {
		return 0, io.EOF
	}
	if err := wait.For(p.ctx, p.every); err != nil {
		return 0, err
	}
	n := min(len(b), p.piece, int(p.left))
	p.left -= int64(n)
	return n, nil
}

func (*pieces) Close() error { return nil }

// A sink is a store that discards an archive, and a log that ends the download at its first failure.
type sink struct {
	archive.Store
	fail context.CancelCauseFunc
}

func (sink) Put(_ context.Context, d archive.Digest, r io.Reader) (archive.Digest, error) {
	_, err := io.Copy(io.Discard, r)
	return d, err
}

func (s sink) Info(_ string, args ...any) {
	if err, failed := args[len(args)-1].(error); failed {
		s.fail(err)
	}
}

// A download is abandoned if the member sends nothing or only a trickle, but not if the link is merely slow.
func TestStalledDownload(t *testing.T) {
	for name, c := range map[string]struct {
		from    holder
		stalled bool
	}{
		"silent": {holder{1 << 20, 1, time.Hour}, true},
		"drips":  {holder{1 << 20, 1, time.Second}, true},
		"slow":   {holder{1 << 20, 4 << 10, time.Second}, false},
		"small":  {holder{100, 50, time.Second}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, fail := context.WithCancelCause(t.Context())
			defer fail(nil)
			run := runstate.Run{Archive: runstate.Archive{Size: c.from.size}}
			run.Add(time.Now(), "m2", "archive.verified", "")
			began := time.Now()
			err := peer.Fetcher{
				Self: "m1", Peers: peer.NewClient(&http.Client{Transport: c.from}, ""),
				Record: trackingtest.NewMemory(), Cluster: cluster.Single("m2", "http://m2"),
				Store: sink{}, Log: sink{fail: fail}, CheckSpace: func(int64) error { return nil },
			}.Fetch(ctx, &run, func(string, string) {})
			if (err != nil) != c.stalled || c.stalled && !strings.Contains(err.Error(), "arrived in 10s") {
				t.Errorf("%s: %v", name, err)
			}
			if took := time.Since(began); c.stalled && took > 20*time.Second {
				t.Errorf("%s: abandoned after %v", name, took)
			}
		})
	}
}
