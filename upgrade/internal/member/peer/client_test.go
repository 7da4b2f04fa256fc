package peer

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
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

// A download is abandoned if the member sends nothing or only a trickle, but not if the link is merely slow.
func TestStalledDownload(t *testing.T) {
	for name, c := range map[string]struct {
		from holder
		want error
	}{
		"silent": {holder{1 << 20, 1, time.Hour}, errStalled},
		"drips":  {holder{1 << 20, 1, time.Second}, errStalled},
		"slow":   {holder{1 << 20, 4 << 10, time.Second}, nil},
		"small":  {holder{100, 50, time.Second}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := NewClient(&http.Client{Transport: c.from}, "")
			began := time.Now()
			body, err := p.openArchive(t.Context(), cluster.Member{ID: "m2", Addr: "http://m2"}, archive.Digest("sha256:00"), 0, c.from.size)
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()
			n, err := io.Copy(io.Discard, body)
			if !errors.Is(err, c.want) || c.want == nil && (err != nil || n != c.from.size) {
				t.Errorf("%s: %d bytes, %v", name, n, err)
			}
			if took := time.Since(began); c.want != nil && took > 2*blobIdle {
				t.Errorf("%s: given up after %v", name, took)
			}
		})
	}
}
