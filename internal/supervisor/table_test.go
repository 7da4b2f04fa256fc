package supervisor

import "testing"

// TestTable finds the supervisor of process 50 in fake process tables, which also covers systems where the tests do not
// run.
func TestTable(t *testing.T) {
	type all = map[int]process
	// Each is name, parent, group, session, terminal.
	launchd, supervisord := process{Launchd, 0, 1, 1, false}, process{Supervisord, 0, 1, 1, false}
	job, left := process{"app", 1, 50, 50, false}, process{"app", 1, 50, 20, false}
	shell, command := process{"zsh", 10, 20, 20, true}, process{"app", 20, 50, 20, true}
	const label = "org.example.app"
	for _, tt := range []struct {
		name                 string
		all                  all
		label, want          string
		first, typed, orphan bool
	}{
		{name: "a job of launchd", all: all{1: launchd, 50: job}, label: label, want: Launchd},
		{name: "a job in the session of launchd", all: all{1: launchd, 50: {"app", 1, 50, 1, false}}, label: label, want: Launchd},
		{name: "a job behind a script", label: label, want: Launchd,
			all: all{1: launchd, 40: {"sh", 1, 40, 40, false}, 50: {"app", 40, 40, 40, false}}},
		{name: "left behind by a job", all: all{1: launchd, 50: {"app", 1, 40, 1, false}}, label: label},
		{name: "a terminal of macOS", all: all{1: launchd, 20: shell, 50: command}, label: "0", want: "zsh", typed: true},
		{name: "a terminal with a label", all: all{1: launchd, 20: shell, 50: command}, label: label, want: "zsh", typed: true},
		{name: "its shell has ended", all: all{1: launchd, 50: left}, label: label, orphan: true},
		{name: "detached from a terminal", all: all{1: launchd, 50: job}, label: "0"},
		{name: "detached from ssh", all: all{1: launchd, 50: job}},
		{name: "an application", all: all{1: launchd, 50: job}, label: "application.com.apple.Terminal.1.2"},
		{name: "daemon of FreeBSD", want: Daemon,
			all: all{1: {"init", 0, 1, 1, false}, 40: {Daemon, 1, 40, 40, false}, 50: {"app", 40, 40, 40, false}}},
		{name: "supervisord as process 1", all: all{1: supervisord, 50: {"app", 1, 50, 1, true}}, want: Supervisord},
		{name: "adopted by supervisord", all: all{1: supervisord, 50: left}, orphan: true},
		{name: "a script adopted by tini", want: "sh",
			all: all{1: {"tini", 0, 1, 1, false}, 40: {"sh", 1, 40, 20, false}, 50: {"app", 40, 40, 20, false}}},
		{name: "started by tini", all: all{1: {"tini", 0, 1, 1, false}, 50: {"app", 1, 50, 1, false}}, want: "tini", first: true},
		{name: "adopted by systemd", all: all{1: {"systemd", 0, 1, 1, false}, 50: left}, want: "systemd", orphan: true},
		{name: "a script at a prompt", want: "sh", typed: true,
			all: all{20: shell, 40: {"sh", 20, 40, 20, true}, 50: {"app", 40, 40, 20, true}}},
		{name: "the script of a pod with a terminal", all: all{1: {"sh", 0, 1, 1, true}, 50: {"app", 1, 1, 1, true}}, want: "sh"},
		{name: "process 1 is hidden", all: all{50: left}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			all := table(func(pid int) process { return tt.all[pid] })
			if name, _, first := all.of(50, tt.label); name != tt.want || first != tt.first {
				t.Errorf("waits: %q, first: %v; want %q, %v", name, first, tt.want, tt.first)
			}
			if typed, orphan := all.typed(50), all.orphan(50); typed != tt.typed || orphan != tt.orphan {
				t.Errorf("typed: %v, orphan: %v; want %v, %v", typed, orphan, tt.typed, tt.orphan)
			}
		})
	}
}
