package supervisor

import "testing"

func TestUnitOf(t *testing.T) {
	for cgroup, want := range map[string]string{
		"0::/system.slice/app.service\n":                                          "app.service system",
		"0::/system.slice/app.service/payload\n":                                  "app.service system",
		"0::/user.slice/user-1000.slice/user@1000.service/app.slice/my.service\n": "my.service user",
		"0::/user.slice/user-1000.slice/user@1000.service/app.slice/term.scope\n": "",
		"0::/user.slice/user-1000.slice/session-1.scope\n":                        "",
		"0::/\n": "",
		"12:cpu:/x.service\n1:name=systemd:/system.slice/old.service\n": "old.service system",
		"0::/system.slice/system-inst.slice/inst@a.service\n":           "inst@a.service system",
		"nonsense": "",
	} {
		unit := UnitOf(cgroup)
		got := unit.Name
		if got != "" {
			got += map[bool]string{true: " user", false: " system"}[unit.User]
		}
		if got != want {
			t.Errorf("%q: %q, want %q", cgroup, got, want)
		}
	}
}
