package upgrade_test

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// Members have the IDs that their cluster gives them: a name, or host:port.
func TestMemberIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := []string{"m1", "127.0.0.1:4112", "[::1]:4112"}
		f := NewCluster(t, ids...)
		f.Start(ids[1], StartOptions{})
		if r := f.Ends(); r.Status != tracking.Finished {
			t.Fatalf("ended %s: %s\n%s", r.Status, r.FinalState, f.Machines["m1"].Transcript())
		}
		if got := fmt.Sprint(f.Out); got != "[127.0.0.1:4112 [::1]:4112 m1]" {
			t.Errorf("went away in the order %s, want the leader last", got)
		}
		for _, id := range ids {
			data, _, err := f.Record.Load(t.Context(), runstate.MemberKey(id))
			if err != nil {
				t.Fatal(err)
			}
			if r, err := runstate.DecodeReport(data); err != nil || r.Member != id || r.Version != "1.1.0" {
				t.Errorf("the report of %s is that of %q, which runs %s: %v", id, r.Member, r.Version, err)
			}
		}
	})
}

// An ID that cannot be stored or typed is refused up front.
func TestMemberIDRefused(t *testing.T) {
	m := NewMachine(t)
	var err error
	m.Edit = func(c *Config) {
		bad := *c
		bad.Cluster = cluster.Single("m\xff", "")
		_, err = New(bad)
	}
	p := m.Boot()
	p.Kill(ErrKilled)
	<-p.Ended
	if !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), `"m\xff": it is not UTF-8`) {
		t.Errorf("got %v", err)
	}
}
