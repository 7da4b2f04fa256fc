package rolling_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

func unstartable(context.Context) error { return errors.New("app.conf:3: unknown key") }

func TestLaterMemberRefusesTheRestart(t *testing.T) {
	breakM3 := func(c *Config) {
		if c.Cluster.Self() == "m3" {
			c.Startable = unstartable
		}
	}

	InBubble(t, "in a cluster", func(t *testing.T) {
		f, run := three(t, breakM3)
		_, err := f.At("m1").Restart(t.Context(), api.RestartOptions{})
		no := RefusedFor(t, err, reasons.PrerequisiteFailed)
		if no.Member != "m3" || !strings.Contains(no.Message, "app.conf:3") || run().Restart != nil {
			t.Errorf("got %v, and the restart %+v", no, run().Restart)
		}
	})
	InBubble(t, "in a fleet", func(t *testing.T) {
		fleet := NewServers(t, func(id string, c *Config) {
			if id == "c" {
				c.Startable = unstartable
			}
		}, "a", "b", "c")
		time.Sleep(time.Minute)
		_, err := fleet.At("a").Restart(t.Context(), api.RestartOptions{})
		if no := RefusedFor(t, err, reasons.PrerequisiteFailed); no.Member != "c" {
			t.Errorf("got %v, want a refusal by c", no)
		}
	})
	InBubble(t, "not if it is left out", func(t *testing.T) {
		f, run := three(t, breakM3)
		begin(t, f.At("m1"), "m1", "m2")
		ends(t, run, "", "2 of 2")
	})
	InBubble(t, "nor if the check is skipped", func(t *testing.T) {
		f, run := three(t, breakM3)
		_, err := f.At("m1").Restart(t.Context(), api.RestartOptions{Skip: []string{api.CheckNextStart}})
		f.Must(err)
		ends(t, run, "", "3 of 3")
	})
}

// withFiles is a membership that knows its TLS files.
type withFiles struct {
	cluster.Membership
	source *certfile.Source
}

func (m withFiles) CertificateSource() *certfile.Source { return m.source }

// withoutKey returns the Source of TLS files whose key has been removed since they were loaded.
func withoutKey(t *testing.T) *certfile.Source {
	files := certtest.FilesIn(t.TempDir())
	certtest.NewAuthority(t, 1000*time.Hour).Issue(files)
	set, err := files.Load()
	if err := errors.Join(err, os.Remove(files.Key)); err != nil {
		t.Fatal(err)
	}

	source := certfile.SourceOf(set.Config())
	source.Watch(t.Context(), certfile.ForClients, slog.New(slog.DiscardHandler))
	return source
}

func TestStatusShowsBadTLSFiles(t *testing.T) {
	InBubble(t, "on this member and on another", func(t *testing.T) {
		f, _ := three(t, func(c *Config) {
			if c.Cluster.Self() == "m2" {
				c.Cluster = withFiles{c.Cluster, withoutKey(t)}
			}
		})
		time.Sleep(time.Minute)

		for _, asked := range []string{"m1", "m2"} {
			status, err := f.At(asked).Status(t.Context())
			f.Must(err)
			troubles := situation.Troubles(&status, time.Now())
			if len(troubles) != 1 || troubles[0].Member.ID != "m2" || !strings.Contains(troubles[0].Headline, "TLS files") {
				t.Errorf("%s reports %+v", asked, troubles)
			}
		}
		wantRefusal(t, f.At("m2").Drain(f.Ctx, api.DrainOptions{}), reasons.PrerequisiteFailed, "key.pem")
	})
}
