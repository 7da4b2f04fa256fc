package upgradecmd

import (
	"strings"
	"testing"
)

// The screens say what has become of the data of each member, and ask before they are replaced or removed.
func TestDataOnScreens(t *testing.T) {
	file := func(path, version string) any {
		return map[string]any{"path": path, "version": version, "written_at": "2026-11-20T09:00:00Z", "size": 2000}
	}
	withData := func(s *script) {
		setRollbackTarget(s, "4.11.2", everybody, nil)
		for _, m := range s.Begin.Members {
			m["data"] = map[string]any{"copies": []any{file("/srv/db.copy.4.11.2", "4.11.2")}}
		}
		s.Begin.Members["m2"]["data"] = map[string]any{
			"outcome": "unchecked", "text": "the data were changed by \x1b[2J4.12.1",
			"copies": []any{file("/srv/db.saved", "4.12.0"), file("/srv/db.copy.4.11.2", "4.11.2")},
			"aside":  []any{file("/srv/db.aside", "")},
		}
	}
	const aside = "data that was set aside on m2, and exists nowhere else: /srv/db.aside (2.0 kB, last written 2026-11-20T09:00:00Z)"
	for _, c := range []struct {
		args     string
		change   func(*script)
		terminal bool
		code     int
		texts    []string
	}{
		{"status", withData, true, CodeOK,
			[]string{"is unchecked: the data were changed by", "provd upgrade put-back --restore-data # on m2: restore the copy", aside}},
		{"status", withData, false, CodeOK, []string{"data member=m2 outcome=unchecked", "aside member=m2", "next provd upgrade put-back"}},
		{"commit", withData, true, CodeOK, []string{"It removes " + aside + ". It removes the copy of the data for 4.11.2 on m1"}},
		{"commit --yes", withData, false, CodeOK, []string{"removes " + aside}},
		{"rollback --restore-data", withData, true, CodeOK,
			[]string{"The data on m3 is replaced by its copy /srv/db.copy.4.11.2 (2.0 kB"}},
		{"rollback --restore-data --to 4.12.0", withData, true, CodeRefused, []string{"(RolledBack)", "put-back --restore-data"}},
		{"rollback --restore-data --now", withData, true, CodeUsage, []string{"cannot be combined"}},
	} {
		t.Run(c.args, func(t *testing.T) {
			s := setup{script: "cluster-finished", change: c.change, args: append([]string{"upgrade"}, strings.Fields(c.args)...)}
			if c.terminal {
				s.width, s.stdin = 100, "y\n"
			}
			r := run(t, s)
			text := strings.Join(strings.Fields(r.text()), " ")
			for _, want := range c.texts {
				if r.code != c.code || !strings.Contains(text, want) || strings.Contains(text, "\x1b[2J") {
					t.Errorf("want %q and exit code %d:\n%s", want, c.code, r.text())
				}
			}
		})
	}
}
