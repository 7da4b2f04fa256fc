package staging_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// When Stage returns, every member has the archive and its contents, and has reported that, whichever member received
// the upload.
func TestEveryMemberHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCrowd(t, "m1", "m2", "m3", "m4", "m5")
		p := c.Release("1.1.0", 3<<20)
		st, err := c.Stage("m2", p)
		if err != nil {
			t.Fatal(err)
		}
		if r := c.Run(); r.Status != tracking.Staged || r.ID != st.Run {
			t.Errorf("run %s is %s", r.ID, r.Status)
		}
		for id := range c.Members {
			if err := c.Holds(id, p); err != nil {
				t.Errorf("%s: %v", id, err)
			}
			if r := c.Report(id); r.Holds != c.Run().Archive.Sums || r.HoldsFor != st.Run || r.Lacks != nil {
				t.Errorf("%s reports %+v", id, r)
			}
		}
		// Writes to the record do not depend on the archive's size: at most two reports per member, and a few writes of
		// the run.
		_, place, err := c.Record.Wait(t.Context(), "")
		if n := 0; err == nil {
			fmt.Sscan(string(place), &n)
			if n > 2*5+5 {
				t.Errorf("%d writes to stage on five members", n)
			}
		}
	})
}

// After a broken connection, a member resumes its download from another member.
func TestResumesFromAnotherMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCrowd(t, "m1", "m2")
		p := c.Release("1.1.0", 2<<20)
		if _, err := c.Stage("m1", p); err != nil {
			t.Fatal(err)
		}
		m := c.Join("m3", false)
		const offset = 1<<20 + 4097 // inside the archive, and at the edge of no buffer
		var mu sync.Mutex
		first := ""
		m.Wire.Set(func(r *http.Request) error {
			mu.Lock()
			defer mu.Unlock()
			if IsBlob(r) && r.URL.Host == first {
				return errors.New("nobody there any more")
			}
			return nil
		}, func(r *http.Request, resp *http.Response) {
			mu.Lock()
			defer mu.Unlock()
			if IsBlob(r) && first == "" {
				first = r.URL.Host
				resp.Body = &Cut{ReadCloser: resp.Body, Left: offset}
			}
		})
		c.Boot(m)
		c.Until("m3 holds the archive", func() bool { return c.Report("m3").Holds != "" })
		if err := c.Holds("m3", p); err != nil {
			t.Error(err)
		}
		asked := m.Wire.Asked()
		want := fmt.Sprintf("bytes=%d- 206", offset)
		if len(asked) != 2 || !strings.HasSuffix(asked[1], want) || strings.Contains(asked[1], first) {
			t.Errorf("cut after %d bytes of %s, asked %q", offset, first, asked)
		}
	})
}

// A member serves only as many downloads as it has slots. The other members retry later.
func TestSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCrowd(t, "m1", "m2", "m3", "m4")
		refused := make(chan struct{})
		once := sync.OnceFunc(func() { close(refused) })
		for _, m := range c.Members {
			m.Wire.Set(nil, func(r *http.Request, resp *http.Response) {
				switch {
				case !IsBlob(r):
				case resp.StatusCode == http.StatusTooManyRequests:
					if resp.Header.Get("Retry-After") == "" {
						t.Error("busy without Retry-After")
					}
					once()
				default:
					resp.Body = &gated{resp.Body, refused, r.Context()}
				}
			})
		}
		p := c.Release("1.1.0", 8<<20) // more than fits in the buffers on the way
		if _, err := c.Stage("m1", p); err != nil {
			t.Fatal(err)
		}
		select {
		case <-refused:
		default:
			t.Error("three members were given the archive at once")
		}
		for id := range c.Members {
			if err := c.Holds(id, p); err != nil {
				t.Errorf("%s: %v", id, err)
			}
		}
	})
}

// gated is a body that blocks until open is closed.
type gated struct {
	io.ReadCloser
	open <-chan struct{}
	ctx  context.Context
}

func (g *gated) Read(p []byte) (int, error) {
	select {
	case <-g.open:
		return g.ReadCloser.Read(p)
	case <-g.ctx.Done():
		return 0, context.Cause(g.ctx)
	}
}

// If one member refuses the archive, staging fails and names that member, rather than retrying forever.
func TestRefusedByOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other, err := archive.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		c := CrowdWith(t, func(id string, c *upgrade.Config) {
			if id == "m3" {
				c.Keys = []archive.PublicKey{other.Public()}
			}
		}, "m1", "m2", "m3")
		_, err = c.Stage("m2", c.Release("1.1.0", 1000))
		no := WantRefusal(t, err, upgrade.Untrusted, archive.UnknownKey)
		if no.Member != "m3" || !strings.Contains(no.Message, "m3") {
			t.Errorf("refused for %q: %s", no.Member, no.Message)
		}
		r := c.Run()
		if r.Status != tracking.Failed || r.FailedMember != "m3" || r.Reason != archive.UnknownKey {
			t.Errorf("run %s %s %s: %s", r.Status, r.FailedMember, r.Reason, r.FinalState)
		}
		if err := c.Members["m1"].Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		emptyEverywhere(c)
	})
}

// A member that runs what is in the archive holds it, whatever keys it trusts.
func TestRunsItSoHoldsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other, err := archive.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		c := CrowdWith(t, func(id string, c *upgrade.Config) {
			if id == "m2" {
				c.Keys = []archive.PublicKey{other.Public()}
			}
		}, "m1")
		p := c.Release("1.1.0", 1000)
		m := c.Join("m2", false)
		WriteBinary(t, m.Path, "kvd 1.1.0")
		c.Boot(m)
		if _, err := c.Stage("m1", p); err != nil {
			t.Fatal(err)
		}
		if r := c.Report("m2"); r.Holds != c.Run().Archive.Sums || r.Lacks != nil {
			t.Errorf("m2 reports %+v", r)
		}
	})
}

// A report from an earlier staging of the same archive does not count, because the archive was removed since. The
// request times out and names the members, which keep fetching. Uploading the same archive again waits for them.
func TestRestagedArchiveIsFetchedAgain(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	synctest.Test(t, func(t *testing.T) {
		c := CrowdWith(t, func(_ string, c *upgrade.Config) { c.StageTimeout = 3 * time.Second }, "m1", "m2", "m3")
		p := c.Release("1.1.0", 1000)
		if _, err := c.Stage("m1", p); err != nil {
			t.Fatal(err)
		}
		if err := c.Members["m1"].Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		emptyEverywhere(c)
		back := make(chan struct{})
		c.Members["m3"].Wire.Set(func(r *http.Request) error {
			select {
			case <-back:
				return nil
			default:
				return errors.New("no route to host")
			}
		}, nil)
		_, err := c.Stage("m1", p)
		no := WantRefusal(t, err, upgrade.Unavailable, "ReplicationIncomplete")
		// The name m3 may be followed by details of its failed requests.
		if no.Member != "m3" || !strings.Contains(no.Message, "not reached m3 ") &&
			!strings.Contains(no.Message, "not reached m3,") {
			t.Errorf("names %q: %s", no.Member, no.Message)
		}
		if r := c.Run(); r.Status != tracking.Staging {
			t.Fatalf("run is %s: it does not go on", r.Status)
		}
		c.Until("m3 tells why it lacks the archive", func() bool {
			l := c.Report("m3").Lacks
			return l != nil && strings.Contains(l.Text, "no route to host")
		})
		_, err = c.Stage("m2", p)
		no = WantRefusal(t, err, upgrade.Unavailable, "ReplicationIncomplete")
		if !strings.Contains(no.Message, "no route to host") {
			t.Errorf("does not say why: %s", no.Message)
		}
		close(back)
		c.Until("staged", func() bool { return c.Run().Status == tracking.Staged })
		st, err := c.Stage("m2", p)
		if err != nil || !st.Already {
			t.Errorf("the same again: %+v, %v", st, err)
		}
		if err := c.Holds("m3", p); err != nil {
			t.Error(err)
		}
	})
}
