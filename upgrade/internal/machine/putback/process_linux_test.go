package putback

import "testing"

// put-back leaves the next start to a supervisor only if the supervisor manages this process.
func TestSupervisorByEnv(t *testing.T) {
	p := &process{env: []string{"SUPERVISOR_ENABLED=1"}}
	for _, c := range []struct {
		typed, orphan bool
		want          string
	}{{false, false, "supervisord"}, {true, false, ""}, {false, true, ""}} {
		if got := p.supervisorByEnv(c.typed, c.orphan); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
