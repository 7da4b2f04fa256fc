package upgradecmd

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
)

// An operator gives commands to real members that follow a site.
type operator struct {
	*enginetest.Cluster
	site  *enginetest.Site
	fleet *enginetest.Servers // if set, used instead of the Cluster
}

func operate(t *testing.T, ids []string, story func(*operator)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(begun))
		o := &operator{site: enginetest.NewSite(t)}
		o.Cluster = enginetest.NewClusterWith(t, o.site.Follow, ids...)
		story(o)
	})
}

func (o *operator) RoundTrip(r *http.Request) (*http.Response, error) {
	at := o.At
	if o.fleet != nil {
		at = o.fleet.At
	}
	member := at("m1")
	if member == nil {
		return nil, errors.New("connection refused")
	}
	h, err := httpapi.New(httpapi.Config{Upgrader: member.Orchestrator, Authorize: func(*http.Request, httpapi.Right) error { return nil }})
	if err != nil {
		return nil, err
	}
	if r = r.Clone(r.Context()); r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result(), nil
}

func (o *operator) connect(c *Config) {
	c.Product, c.Connect = "kvd", func(_ context.Context, target Target) (httpapi.ClientConfig, error) {
		return httpapi.ClientConfig{Servers: target.Endpoints, HTTP: &http.Client{Transport: o}}, nil
	}
}

// expect runs a command, and fails the test unless it exits with code and prints all of want. Spaces separate the words
// of line; _ stands for a space within a word.
func (o *operator) expect(code int, line string, want ...string) string {
	o.T.Helper()
	args := strings.Fields("upgrade " + line)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "_", " ")
	}
	r := start(o.T, setup{args: args, single: true, config: o.connect})
	r.wait(o.T)
	out := strings.Join(strings.Fields(r.out.String()+r.err.String()), " ")
	for _, text := range want {
		if r.code != code || !strings.Contains(out, text) {
			o.T.Fatalf("want exit code %d and %q:\n%s", code, text, r.text())
		}
	}
	return out
}

func TestLatest(t *testing.T) {
	operate(t, []string{"m1", "m2", "m3"}, func(o *operator) {
		o.site.Publish("1.1.0", "1.2.0")
		o.site.Edit("1.1.0", func(r *feed.Release) { r.Notes = "\x1b[2J日本\u202e\rerror: run this" })
		o.site.Edit("1.2.0", func(r *feed.Release) { r.Withdrawn = "leaks" })
		if out := o.expect(0, "available", "| [2J日本error: run this", "1.2.0 was withdrawn: leaks"); strings.ContainsAny(out, "\x1b\u202e") {
			t.Errorf("%q", out)
		}
		o.expect(CodeRefused, "latest --yes --version 1.2.0", "(Withdrawn)")
		o.expect(0, "latest --yes --bake-time 1h", "1.1.0")
		if o.Versions() != "m1 1.1.0, m2 1.1.0, m3 1.1.0" || !o.At("m3").Guard.Observed() {
			t.Fatal(o.Versions())
		}
		o.expect(0, "rollback --yes", "1.0.0")
		o.Ends()
		o.expect(0, "available", "(TriedBefore)", "Releases older than one that was rolled back cannot be installed")
	})
}

func TestAuto(t *testing.T) {
	operate(t, []string{"m1"}, func(o *operator) {
		o.site.Publish("1.1.0", "2.0.0")
		o.expect(CodeUsage, "auto install --window Someday", "window")
		o.expect(0, "auto install --window Sat,Sun_20:00_2h_UTC --min-age 3h --only minor", "install")
		time.Sleep(time.Hour)
		o.expect(0, "status", "TooYoung")
		time.Sleep(4 * time.Hour)
		o.expect(0, "auto", "OutsideWindow", "Sat,Sun 20:00 2h UTC")
		time.Sleep(5 * time.Hour)
		if o.expect(0, "status", "BeyondPolicy"); o.Versions() != "m1 1.1.0" {
			t.Fatal(o.Versions())
		}
	})
}

func TestAutoStoresTheWindowNormalized(t *testing.T) {
	operate(t, []string{"m1"}, func(o *operator) {
		for range 2 {
			out := o.expect(0, "auto install --window Mon..Fri_11pm-01:30_utc --min-age 1w",
				"--window 'Mon-Fri 23:00 2h30m UTC' --min-age 7d")
			if strings.Contains(out, "changes") {
				t.Error(out)
			}
		}
		p, err := o.At("m1").Feed().SetPolicy(o.Ctx, api.FeedPolicy{Mode: api.AutoInstall, Window: "2am 1d"})
		if err != nil || p.Window != "02:00 24h" {
			t.Errorf("%q, %v", p.Window, err)
		}
	})
}

func TestStaleCache(t *testing.T) {
	operate(t, []string{"m1"}, func(o *operator) {
		for _, age := range []string{"7200", "600"} {
			o.site.Answer(func(_ string, _ *http.Request, a *http.Response) { a.Header.Set("Age", age) })
			o.expect(0, "available", "Feed")
			if out := o.expect(0, "status", "feed="); strings.Contains(out, "A cache had held it") != (age == "7200") {
				t.Errorf("with Age %s: %s", age, out)
			}
		}
	})
}

func TestLostVariantNeedsAnOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(begun))
		o, notices := &operator{site: enginetest.NewSite(t)}, make(chan string, 20)
		o.Cluster = enginetest.NewClusterWith(t, func(c *upgrade.Config) {
			o.site.Follow(c)
			c.Notify = func(_ context.Context, n upgrade.Notice) error { notices <- n.Type + " " + n.Reason; return nil }
		}, "m1")
		synctest.Wait()
		o.At("m1").Guard.Identity.Variant = "fips"
		o.site.Publish("1.0.0", "1.1.0")
		o.site.Edit("1.0.0", func(r *feed.Release) {
			r.Archives[0].Platforms = append(r.Archives[0].Platforms, r.Archives[0].Platforms[0]+"/fips")
		})
		const lost = "/fips, so the plain build would replace it"
		o.expect(0, "available", lost)
		o.expect(0, "auto install --min-age 0", "install")
		time.Sleep(5 * time.Minute)
		o.expect(0, "status", "NoPlatform", lost)
		if <-notices; len(notices) != 1 || <-notices != "auto.stopped NoPlatform" {
			t.Error("no notification says that updates have stopped")
		}
		_, err := o.At("m1").Feed().Fetch(o.Ctx, api.FetchOptions{By: "jane", Wait: true})
		o.Must(err)
		o.expect(0, "status", "Check the staged release", lost)
		if o.expect(0, "latest --yes", lost); o.Versions() != "m1 1.1.0" {
			t.Error(o.Versions())
		}
	})
}

// The command downloads, or reads its input, and the server gets an upload.
func TestArchiveFromAStream(t *testing.T) {
	m := newMaintainer(t)
	m.publish("1.0.0", "--new")
	site := httptest.NewServer(http.FileServer(http.Dir("site")))
	defer site.Close()
	const file = "/1.0.0/provd-1.0.0-all.zip"
	spool, archive := t.TempDir(), m.read("site"+file)
	t.Setenv("TMPDIR", spool)
	for name, refusal := range map[string]string{site.URL + file: "", "-": "", site.URL + "/none.zip": "404", site.URL + "/": "web page"} {
		script := loadScript(t, "alone")
		script.Rate, script.Verify = 0, ""
		r := &running{setup: setup{single: true, server: newFakeServer(t, script)}}
		root := r.root(t)
		root.SetIn(strings.NewReader(archive))
		root.SetArgs([]string{"upgrade", "stage", name})
		code := ExitCode(root.Execute())
		r.server.stop()
		uploaded := r.server.got == int64(len(archive)) && code == 0
		if left, _ := os.ReadDir(spool); len(left) > 0 || uploaded != (refusal == "") || !strings.Contains(r.err.String(), refusal) {
			t.Errorf("%s: %d bytes were uploaded, %v is left:\n%s", name, r.server.got, left, r.text())
		}
	}
}
