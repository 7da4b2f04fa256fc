package upgradecmd

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// errDriver has the shape of an error of pgx, which adds a line for each attempt to connect.
var errDriver = errors.New("failed to connect to `database=shop`:" +
	"\n\t127.0.0.1:5432: refused\n\t127.0.0.1:5432: refused")

// A driverFleet is a fleet whose record fails with errDriver.
type driverFleet struct{ upgrade.Fleet }

func (f driverFleet) Record() tracking.Store { return driverStore{f.Fleet.Record()} }

type driverStore struct{ tracking.Store }

func (s driverStore) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	data, revision, err := s.Store.Load(ctx, key)
	return data, revision, asDriverError(err)
}

func (s driverStore) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	keys, revision, err := s.Store.Wait(ctx, since)
	return keys, revision, asDriverError(err)
}

// asDriverError replaces the error of a simulated outage with errDriver.
func asDriverError(err error) error {
	if err != nil && strings.Contains(err.Error(), "the backend is away") {
		return errDriver
	}
	return err
}

// inFleetWithDriver runs test on a fleet in which 1.1.0 cannot use the database.
func inFleetWithDriver(t *testing.T, name string, test func(d *drill)) {
	config := func(_ *drill, _ string, c *upgrade.Config) {
		if c.Started.Identity.Version == "1.1.0" {
			c.Fleet.(*fleettest.Handle).SetAway(true)
		}
		c.Fleet = driverFleet{c.Fleet}
	}
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(newDrill(t, adviceScene{on: fleetOfThree, config: config})) })
	})
}

// wantDatabaseOutage verifies that r has named the outage, with its cause once, and has not suspected the server.
func wantDatabaseOutage(d *drill, r *running, more ...string) {
	d.Helper()
	text := strings.Join(strings.Fields(r.out.String()+r.err.String()), " ")
	for _, want := range append(more, "m1 cannot reach the database") {
		if !strings.Contains(text, want) {
			d.Errorf("%q is missing:\n%s", want, r.text())
		}
	}
	for _, wrong := range []string{"put-back", "no response", "no answer", "No server has answered", `\n`, `\t`} {
		if strings.Contains(text, wrong) {
			d.Errorf("%q is printed:\n%s", wrong, r.text())
		}
	}
	if strings.Count(text, "5432") != 1 || !strings.Contains(text, "`database=shop`: 127.0.0.1:5432: refused") {
		d.Errorf("the cause is not printed once, on one line:\n%s", r.text())
	}
}

const checkDatabase = "check that the database is running"

func TestCommandsWithoutTheDatabase(t *testing.T) {
	cases := []struct {
		line string
		code int
	}{
		{line: "rollback", code: CodeUnknown},
		{line: "rollback --timeout=20s", code: CodeTimeout},
		{line: "rollback --timeout=20200ms", code: CodeTimeout}, // between two requests
		{line: "retry --timeout=9s", code: CodeTimeout},
	}
	for _, c := range cases {
		inFleetWithDriver(t, c.line, func(d *drill) {
			d.fleet.Backend.SetAway(true)
			wantDatabaseOutage(d, d.exits(c.code, c.line), reasons.RecordUnavailable, checkDatabase)
		})
	}
	inFleetWithDriver(t, "status", func(d *drill) {
		d.fleet.Backend.SetAway(true)
		wantDatabaseOutage(d, d.try("status"))
	})
	inFleetWithDriver(t, "pause, which reads no status first", func(d *drill) {
		d.fleet.Backend.SetAway(true)
		text := strings.Join(strings.Fields(d.exits(CodeUnknown, "pause").text()), " ")
		if strings.Contains(text, "no answer") || !strings.Contains(text, "its connection to the database") {
			d.Error(text)
		}
	})
	inFleetWithDriver(t, "json", func(d *drill) {
		d.fleet.Backend.SetAway(true)
		out := d.exits(CodeTimeout, "rollback --timeout=20s -o json").out.String()
		for _, want := range []string{reasons.TimedOut, reasons.RecordUnavailable, checkDatabase} {
			if !strings.Contains(out, want) {
				d.Errorf("%q is missing: %s", want, out)
			}
		}
	})
}

func TestWatchWithoutTheDatabase(t *testing.T) {
	tiertest.Slow(t)
	for timeout, code := range map[string]int{"3m": CodeTimeout, "2h": CodeUnknown} {
		inFleetWithDriver(t, timeout, func(d *drill) {
			d.begin("1.2.0")
			time.AfterFunc(time.Second, func() { d.fleet.Backend.SetAway(true) })
			r := d.exits(code, "status --watch --timeout="+timeout)
			wantDatabaseOutage(d, r, reasons.RecordUnavailable, checkDatabase)
		})
	}
}

// A member without a quorum is not silent either. Its peers may hang, though, so put-back is still suggested.
func TestRollbackWithoutAQuorum(t *testing.T) {
	refuse := func(s *script) {
		s.Refuse = map[string]httpapi.Error{"status": {Code: http.StatusServiceUnavailable,
			Type: string(api.Unavailable), Reason: reasons.NoQuorum, Messages: []string{"there is no quorum"}}}
	}
	args := strings.Fields("upgrade rollback --yes --timeout=1s")
	r := run(t, setup{script: "cluster-finished", change: refuse, args: args})
	text := r.text()
	named := strings.Contains(text, reasons.NoQuorum) && !strings.Contains(text, "No server has answered")
	if r.code != CodeTimeout || !named || !strings.Contains(text, "put-back") {
		t.Error(text)
	}
}

// The status offers a plain retry exactly if the release was not blamed for its rollback.
func TestRetryAfterDatabaseOutage(t *testing.T) {
	tiertest.Slow(t)
	cases := []struct {
		name   string
		outage bool
		retry  string
	}{
		{name: "outage", outage: true, retry: "retry"},
		{name: "wrong setting", retry: "retry --skip-check failed-before"},
	}
	for _, c := range cases {
		inFleetWithDriver(t, c.name, func(d *drill) {
			d.begin("1.1.0")
			d.sleep(10 * time.Second)
			d.fleet.Backend.SetAway(c.outage)
			d.sleep(drillTrial)
			d.fleet.Backend.SetAway(false)
			d.until("the failure", func(s api.Status) bool { return s.Status == string(tracking.Failed) })

			var retries []string
			for _, step := range d.document().Situation.Next {
				if slices.Contains(step.Command, "retry") {
					retries = append(retries, strings.Join(step.Command, " "))
				}
			}
			if !slices.Equal(retries, []string{c.retry}) {
				d.Errorf("want %q, got %q", c.retry, retries)
			}

			// The member that has rolled back knows it too, and the retry gets past the checks.
			failed := *d.document().Run.FailedMember
			own, err := d.process(failed).Status(d.Context())
			d.must(err)
			if next := situation.Of(&own, time.Now()).Next; c.outage && !slices.Equal(next[0].Command, []string{"retry"}) {
				d.Errorf("%s advises %v", failed, next)
			}
			if text := d.exits(CodeFailed, c.retry+" --watch").text(); !strings.Contains(text, "fleet's database") {
				d.Errorf("the binary got no second trial:\n%s", text)
			}
		})
	}
}
