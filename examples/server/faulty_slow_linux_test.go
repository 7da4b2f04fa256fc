package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A release is rolled back if each start outlasts StartTime, but exits or is stopped by its supervisor before it has
// been healthy for long enough.
func TestFaultyReleaseFailsSlowly(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	type slow struct {
		fault faults.Kind
		asked bool
	}
	for _, c := range []slow{{faults.ExitsLate, false}, {faults.NeverReady, true}} {
		t.Run(string(c.fault), func(t *testing.T) {
			t.Parallel()
			h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
			h.args = []string{"--supervised", "--start-time", "1s", "--min-healthy", "4s", "--confirm-timeout", "5s"}
			s := h.supervise(0)
			log := h.begin(c.fault)
			from := log
			for c.asked {
				line := h.await(log, "serving:")
				if strings.Contains(line, "version=1.0.0") {
					break
				}
				log = h.next(log, "serving:")
				select {
				case <-time.After(1500 * time.Millisecond): // the supervisor's limit for becoming ready
				case <-h.ended:
				}
				s.signal(os.Interrupt)
			}
			h.failed(from, `was unhealthy for a total of [5-9]s during its trial`)
			h.holds("1.0.0")
			h.tidy()
		})
	}
}
