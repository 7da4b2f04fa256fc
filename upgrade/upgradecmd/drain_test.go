package upgradecmd

import (
	"context"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// launch starts a command with --yes that sends its requests through transport, and does not wait for it.
func (d *drill) launch(transport http.RoundTripper, line string) *running {
	args := strings.Fields("upgrade --yes " + line)
	return start(d.T, setup{args: args, single: true, config: d.connectThrough(transport)})
}

// connectThrough returns a change of the configuration that sends all requests through transport.
func (d *drill) connectThrough(transport http.RoundTripper) func(*Config) {
	return func(c *Config) {
		c.Product = "kvd"
		c.Connect = func(_ context.Context, target Target) (httpapi.ClientConfig, error) {
			return httpapi.ClientConfig{Servers: target.Endpoints, HTTP: &http.Client{Transport: transport}}, nil
		}
	}
}

// ends waits for the command r, and fails the test unless it has that exit code and has printed each of texts.
func (d *drill) ends(r *running, code int, texts ...string) {
	d.Helper()
	r.wait(d.T)
	d.shows(r, texts...)
	if r.code != code {
		d.Fatalf("want exit code %d:\n%s", code, r.text())
	}
}

// shows fails the test unless the command r has printed each of texts, however its lines are wrapped.
func (d *drill) shows(r *running, texts ...string) {
	d.Helper()
	out := strings.Join(strings.Fields(r.out.String()+r.err.String()), " ")
	for _, text := range texts {
		if !strings.Contains(out, text) {
			d.Fatalf("want %q in:\n%s", text, out)
		}
	}
}

func (d *drill) lastRestart() *tracking.Restart { return d.document().RollingRestart }

// busyM2 makes the application of m2 busy for an hour.
func busyM2(_ *drill, id string, c *upgrade.Config) {
	if id == "m2" {
		c.Busy = func(context.Context) string { return "a backup" }
		c.BusyTimeout = time.Hour
	}
}

// losesReservation is a transport that loses the answer which permits a stop, and all later answers to that request.
type losesReservation struct {
	*drill
	lost atomic.Bool
}

func (l *losesReservation) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := l.drill.RoundTrip(r)
	if err != nil || resp.StatusCode != http.StatusNoContent || l.lost.Swap(true) {
		return resp, err
	}

	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestDrainCommand(t *testing.T) {
	tiertest.Slow(t)
	enginetest.InBubble(t, "it drains the member, and can be repeated", func(t *testing.T) {
		d := newDrill(t, adviceScene{})

		d.shows(d.exits(CodeOK, "drain m1"), "m1 may be stopped now")
		first := d.lastRestart()
		d.exits(CodeOK, "drain m1")

		if r := d.lastRestart(); situation.Holder(r) != "m1" || r.ID != first.ID {
			t.Errorf("%+v", r)
		}
		d.shows(d.exits(CodeOK, "status"), "drain of m1", "reboot the machine of m1")
	})

	enginetest.InBubble(t, "it says for whom it waits, and goes on when that member is back", func(t *testing.T) {
		d := newDrill(t, adviceScene{})
		d.exits(CodeOK, "drain m2")

		waiting := d.launch(d, "drain m3")
		d.sleep(time.Minute)
		d.reboot("m2")
		d.ends(waiting, CodeOK, "a drain of m2", "m3 may be stopped now")
	})

	enginetest.InBubble(t, "a timeout leaves no reservation, and the next drain goes on", func(t *testing.T) {
		d := newDrill(t, adviceScene{config: busyM2})
		busy := d.launch(d, "drain m2 --timeout 1m")
		d.sleep(time.Second)
		waiting := d.launch(d, "drain m3 --timeout 65s")

		d.ends(busy, CodeTimeout, "Do not stop m2", "m2 is busy: a backup", "left no reservation")
		d.ends(waiting, CodeOK)
	})

	enginetest.InBubble(t, "an interrupt leaves no reservation", func(t *testing.T) {
		d := newDrill(t, adviceScene{config: busyM2})
		busy := d.launch(d, "drain m2")
		d.sleep(time.Minute)

		busy.signals <- os.Interrupt
		d.ends(busy, CodeInterrupt, "left no reservation")
		if r := d.lastRestart(); r.InProgress() {
			t.Errorf("%+v", r)
		}
	})

	enginetest.InBubble(t, "a reservation whose answer was lost is given back", func(t *testing.T) {
		d := newDrill(t, adviceScene{})

		d.ends(d.launch(&losesReservation{drill: d}, "drain m2 --timeout 20s"), CodeTimeout, "left no reservation")
		if r := d.lastRestart(); r.InProgress() || r.Reserved.IsZero() {
			t.Errorf("%+v", r)
		}
	})

	enginetest.InBubble(t, "a timeout leaves the reservation of an earlier command alone", func(t *testing.T) {
		d := newDrill(t, adviceScene{})
		d.exits(CodeOK, "drain m2")

		d.ends(d.launch(&losesReservation{drill: d}, "drain m2 --timeout 20s"), CodeTimeout, "has not ended the reservation")
		if r := d.lastRestart(); situation.Holder(r) != "m2" {
			t.Errorf("%+v", r)
		}
	})

	enginetest.InBubble(t, "cancel warns, and ends the waiting commands", func(t *testing.T) {
		d := newDrill(t, adviceScene{})
		d.exits(CodeOK, "drain m2")
		waiting := d.launch(d, "drain m3")
		d.sleep(time.Second)

		d.shows(d.exits(CodeOK, "cancel"), "may still stop")
		d.ends(waiting, CodeCancelled, "drain of m2", "cancelled")
		d.exits(CodeOK, "drain m3")
	})

	enginetest.InBubble(t, "it waits for a run, outlasts its server's restart, and warns of the observation", func(t *testing.T) {
		d := newDrill(t, adviceScene{})
		d.begin("1.1.0")

		d.ends(d.launch(d, "drain m2"), CodeOK, "is in progress", "still under observation")
		if s := d.document(); !situation.Finished(&s) {
			t.Errorf("the run is %s", s.Status)
		}
	})

	enginetest.InBubble(t, "an upgrade waits for the member's return", func(t *testing.T) {
		d := newDrill(t, adviceScene{})
		d.exits(CodeOK, "drain m2")

		deploy := d.launch(d, d.release("1.1.0"))
		d.sleep(time.Minute)
		d.reboot("m2")
		d.ends(deploy, CodeOK, "for the drain of m2")
	})

	enginetest.InBubble(t, "it outlasts an outage within its timeout", func(t *testing.T) {
		d := newDrill(t, adviceScene{config: busyM2})
		waiting := d.launch(d, "drain m2 --timeout 1h")
		d.sleep(time.Second)

		d.cluster.SetDowntime(10 * time.Minute)
		d.process("m1").Dies()
		d.sleep(11 * time.Minute)

		d.exits(CodeOK, "resume")
		d.ends(waiting, CodeOK)
	})

	enginetest.InBubble(t, "check answers at once", func(t *testing.T) {
		d := newDrill(t, adviceScene{})
		d.exits(CodeOK, "drain m2")

		d.shows(d.exits(CodeRefused, "check", d.release("1.1.0")), "A drain of m2 is in progress")
	})

	enginetest.InBubble(t, "a restart of the same member does not take the drain for its own", func(t *testing.T) {
		d := newDrill(t, adviceScene{config: busyM2})
		d.launch(d, "drain m2 --timeout 1m")
		d.sleep(time.Second)

		d.exits(CodeOK, "restart m2 --watch --skip-check busy")
		if r := d.lastRestart(); r.Drain || r.Done != 1 {
			t.Errorf("%+v", r)
		}
	})

	enginetest.InBubble(t, "a rollback waits for the holder, and goes before the waiting drain", func(t *testing.T) {
		d := newDrill(t, adviceScene{})
		d.install("1.1.0")
		d.exits(CodeOK, "drain m2")
		waiting := d.launch(d, "drain m3")
		rollback := d.launch(d, "rollback --watch")
		d.sleep(5 * time.Minute)
		d.reboot("m2")

		d.ends(rollback, CodeOK, "m2 is drained and counts as down", "cancel")
		d.ends(waiting, CodeOK)
		if s := d.document(); s.Versions["1.0.0"] != 3 {
			t.Errorf("%v", s.Versions)
		}
	})

	enginetest.InBubble(t, "a rollback that leaves the holder out says so, and the holder follows", func(t *testing.T) {
		d := newDrill(t, adviceScene{on: clusterOfFive})
		d.install("1.1.0")
		d.exits(CodeOK, "drain m2")
		d.shows(d.exits(CodeOK, "rollback --watch"), "m2 is drained, and rolls back when it returns")

		d.reboot("m2")
		d.sleep(time.Minute)
		d.exits(CodeOK, "status --exit-code")
		d.finishesOn("1.0.0")
		if got := d.machine("m2").Installed(); got != "1.0.0" {
			t.Errorf("m2 has %s", got)
		}
	})

	for line, want := range map[string]string{
		"drain m1 m2":           "one member at a time",
		"restart --stagger=":    "--stagger is empty",
		"restart --stagger=-5m": "is not a duration",
		"restart --stagger=5":   "is not a duration",
	} {
		enginetest.InBubble(t, "usage: "+line, func(t *testing.T) {
			d := newDrill(t, adviceScene{})
			d.shows(d.exits(CodeUsage, line), want)
		})
	}

	enginetest.InBubble(t, "a full disk under its output does not hide the reservation", func(t *testing.T) {
		d := newDrill(t, adviceScene{})
		r := &running{setup: setup{single: true, config: d.connectThrough(d)}}
		root := r.root(t)
		root.SetArgs(strings.Fields("upgrade drain m2 --yes"))
		root.SetOut(failingWriter{})

		err := root.ExecuteContext(t.Context())
		if holder := situation.Holder(d.lastRestart()); err != nil || holder != "m2" {
			t.Errorf("%v, and %q holds the reservation", err, holder)
		}
	})
}

func TestDrainThroughAnEndpointNeedsAName(t *testing.T) {
	for name, c := range map[string]struct {
		flags     string
		variable  string
		endpoints []string // the application's defaults
	}{
		"the flag":             {flags: "--endpoint http://m1"},
		"the variable":         {variable: "http://m1"},
		"one default":          {endpoints: []string{"http://m1"}},
		"several defaults":     {endpoints: []string{"http://m1", "http://m2"}},
		"the default, by flag": {endpoints: []string{"http://m1"}, flags: "--endpoint http://m1"},
	} {
		enginetest.InBubble(t, name, func(t *testing.T) {
			d := newDrill(t, adviceScene{})
			r := start(t, setup{
				args: strings.Fields("upgrade drain --yes " + c.flags),
				env:  map[string]string{"LEADERLAST_ENDPOINTS": c.variable},
				config: func(config *Config) {
					d.connectThrough(d)(config)
					config.EnvPrefix = ""
					config.Endpoints = c.endpoints
				},
			})

			d.ends(r, CodeUsage, "name the member")
			if begun := d.lastRestart(); begun != nil {
				t.Errorf("%+v", begun)
			}
		})
	}
}
