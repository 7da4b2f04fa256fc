package peer_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// Before an upload is read, every member must respond and support the record's format. Otherwise the refusal names the
// member, and nothing is written to the record.
func TestStageAsksEveryMember(t *testing.T) {
	for name, x := range map[string]struct {
		fault  func(c *Crowd)
		reason string
		member string
		text   string
	}{
		"unreachable": {func(c *Crowd) { c.Members["m3"].Srv.Close() }, "MemberUnhealthy", "m3", "m3 does not answer"},
		"without the library": {func(c *Crowd) { c.Members["m2"].Handler.Store(nil) },
			"RecordFormat", "m2", "m2 does not read"},
		"of an older format": {func(c *Crowd) {
			c.Members["m1"].Wire.Set(nil, func(r *http.Request, resp *http.Response) {
				var p peerapi.Report
				json.NewDecoder(resp.Body).Decode(&p)
				p.Reads = []int{0}
				b, _ := json.Marshal(p)
				resp.Body = io.NopCloser(bytes.NewReader(b))
			})
		}, "RecordFormat", "m2", "m2 m3 does not read"},
		"another at the address": {func(c *Crowd) {
			c.Members["m3"].Handler.Store(c.Members["m2"].Handler.Load())
		}, "MemberUnhealthy", "m3", "m3 does not answer"},
		"other credentials": {func(c *Crowd) {
			c.Members["m1"].Wire.Set(func(r *http.Request) error { r.URL.RawQuery = "forget=me"; return nil }, nil)
		}, "PeerForbidden", "m2", "m2 m3 rejects the credentials"},
	} {
		InBubble(t, name, func(t *testing.T) {
			c := NewCrowd(t, "m1", "m2", "m3")
			x.fault(c)
			_, err := c.Members["m1"].Stage(t.Context(), Unread{T: t}, api.StageOptions{Size: 100})
			no := WantRefusal(t, err, upgrade.NotReady, x.reason)
			if no.Member != x.member || !strings.Contains(no.Message, x.text) {
				t.Errorf("names %s: %s", no.Member, no.Message)
			}
			if r := c.Run(); r.Status != tracking.None || r.Rev != 0 {
				t.Errorf("put on record: %+v", r)
			}
			if data, _, _ := c.Record.Load(t.Context(), runstate.KeyMember+"m1"); data != nil {
				t.Errorf("reported: %s", data)
			}
		})
	}
}

func TestNoPeerClient(t *testing.T) {
	c := CrowdWith(t, func(id string, c *upgrade.Config) { c.PeerClient = nil }, "m1", "m2")
	_, err := c.Members["m1"].Stage(t.Context(), Unread{T: t}, api.StageOptions{Size: 100})
	WantRefusal(t, err, upgrade.NotReady, "NoPeerClient")

	standalone := CrowdWith(t, func(id string, c *upgrade.Config) { c.PeerClient = nil }, "m1")
	if _, err := standalone.Stage("m1", standalone.Release("1.1.0", 100)); err != nil {
		t.Errorf("a server alone: %v", err)
	}
}

// A nudge wakes a member whose store reports no change, and has no other effect.
func TestNudge(t *testing.T) {
	c := NewCrowd(t, "m1", "m2")
	if err := c.Members["m2"].PeerLook(context.Background()); err != nil {
		t.Fatal(err)
	}
	if r := c.Run(); r.Status != tracking.None {
		t.Errorf("run %+v", r)
	}
}

// Members serve only the archive that the record references.
func TestServesOnlyTheRecordedArchive(t *testing.T) {
	c := NewCrowd(t, "m1")
	m := c.Members["m1"]
	p := c.Release("1.1.0", 100)
	if _, err := m.Blobs.Put(t.Context(), p.Digest, bytes.NewReader(p.Bytes)); err != nil {
		t.Fatal(err)
	}
	_, _, err := m.PeerBlob(t.Context(), p.Digest)
	WantRefusal(t, err, upgrade.NotFound, "NotOnRecord")
	if _, err := c.Stage("m1", p); err != nil {
		t.Fatal(err)
	}
	for info := range m.Blobs.List(t.Context()) {
		r, size, err := m.PeerBlob(t.Context(), info.Digest)
		if info.Digest != p.Digest {
			WantRefusal(t, err, upgrade.NotFound, "NotOnRecord")
			continue
		}
		if err != nil || size != int64(len(p.Bytes)) {
			t.Fatalf("%d bytes, %v", size, err)
		}
		r.Close()
	}
	if err := m.Blobs.Delete(t.Context(), p.Digest); err != nil {
		t.Fatal(err)
	}
	for range 5 { // a refusal leaks no slot
		_, _, err := m.PeerBlob(t.Context(), p.Digest)
		WantRefusal(t, err, upgrade.NotFound, "NotHeld")
	}
}
