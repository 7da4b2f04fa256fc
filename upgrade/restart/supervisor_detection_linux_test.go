package restart

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/supervisor"
)

// The respawn limit of supervise-daemon must allow enough starts for a rollback.
func TestJudgeOpenRC(t *testing.T) {
	for _, tt := range []struct {
		name    string
		options map[string]int
		verdict string
	}{
		{"for ever", map[string]int{"respawn_max": 0}, "fine"},
		{"the default", map[string]int{"respawn_max": 10}, "doubtful"},
		{"the default, most used up", map[string]int{"respawn_max": 10, "start_count": 7}, "no"},
		{"in a period", map[string]int{"respawn_max": 5, "respawn_period": 60, "start_count": 4}, "fine"},
		{"too few in a period", map[string]int{"respawn_max": 3, "respawn_period": 60}, "no"},
		{"nothing to be seen", nil, "unknown"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := judgeOpenRC("app", func(name string) (int, error) {
				if n, ok := tt.options[name]; ok {
					return n, nil
				}
				return 0, fs.ErrNotExist
			})
			if got := judgement(err); got != tt.verdict {
				t.Errorf("%s: %v", got, err)
			}
		})
	}
}

func judgement(err error) string {
	var policy *supervisor.PolicyError
	switch {
	case err == nil:
		return "fine"
	case errors.As(err, new(unsupervised)):
		return "nobody"
	case !errors.As(err, &policy):
		return "unknown"
	case policy.Doubtful:
		return "doubtful"
	case policy.CleanOnly:
		return "but after status 0"
	}
	return "no"
}

// The settings of supervisord are checked against each way in which a faulty release can exit.
func TestJudgeSupervisord(t *testing.T) {
	for _, tt := range []struct{ name, settings, verdict string }{
		{"always", "autorestart=true", "fine"},
		{"the default", "", "but after status 0"},
		{"by another word", "autorestart: Unexpected ; as it is", "but after status 0"},
		{"a panic expected", "exitcodes=0,2", "no"},
		{"0 not expected", "exitcodes = 1", "no"},
		{"nothing expected but 9", "exitcodes=9", "fine"},
		{"never", "autorestart=false", "no"},
		{"no second try", "autorestart=true\nstartretries=1", "no"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := configOf(t, "[program:other]\nautorestart=false\n[program:app]\ncommand=/opt/app\n"+tt.settings)
			err := c.judge()
			if got := judgement(err); got != tt.verdict {
				t.Errorf("%s: %v", got, err)
			}
			if err != nil && !strings.Contains(err.Error(), "autorestart=true") {
				t.Errorf("it does not say what to set: %v", err)
			}
		})
	}
}

// configOf parses text as a file that supervisord's main configuration includes.
func configOf(t *testing.T, text string) supervisordConfig {
	t.Helper()
	dir := t.TempDir()
	main := filepath.Join(dir, "supervisord.conf")
	for path, text := range map[string]string{
		main:                          "[supervisord]\n; comment\n[include]\nfiles = none/*.conf\n  %(here)s/*.ini\n",
		filepath.Join(dir, "app.ini"): text,
	} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c, err := readSupervisord(main, "group", "app")
	if err != nil || c.file != filepath.Join(dir, "app.ini") {
		t.Fatalf("%+v, %v", c, err)
	}
	return c
}

// The configuration file is found from the command line of supervisord.
func TestSupervisordFiles(t *testing.T) {
	for line, want := range map[string]string{
		"python3 /usr/bin/supervisord -n -c /etc/s.conf":     "/etc/s.conf",
		"supervisord -nc /etc/s.conf":                        "/etc/s.conf",
		"supervisord -c/etc/s.conf -n":                       "/etc/s.conf",
		"supervisord --configuration /etc/s.conf --nodaemon": "/etc/s.conf",
		"supervisord --configuration=/etc/s.conf":            "/etc/s.conf",
		"supervisord --config /etc/s.conf":                   "/etc/s.conf",
		"supervisord -kc /etc/s.conf":                        "/etc/s.conf",
		"python3 /usr/local/bin/supervisord -n":              "/usr/local/etc/supervisord.conf",
	} {
		if got := supervisordFiles(strings.Fields(line)); got[0] != want {
			t.Errorf("%s: %v", line, got)
		}
	}
}

// The configuration is parsed as supervisord parses it. If supervisord is installed, the results are compared.
func TestReadSupervisord(t *testing.T) {
	t.Setenv("AGAIN", "false")
	t.Setenv("MORE", "more")
	const app, other = "[program:app]\ncommand=app\n", "[program:other]\ncommand=other\n"
	cases := []struct {
		name, main     string
		files          map[string]string
		group, process string
		restarts       bool // after status 0 and 1; if false, after neither
	}{
		{name: "a comment after #", main: app + "autorestart=false # x"},
		{name: "a comment after a tab", main: app + "autorestart=true\t; x", restarts: true},
		{name: "all indented", main: "[program:app]\n  command=app\n  autorestart=true", restarts: true},
		{name: "a value of two lines", main: app + "autorestart=false\ndirectory=/\n  autorestart=true"},
		{name: "from Windows", main: "[program:app]\r\ncommand=app\r\nautorestart=true\r\n", restarts: true},
		{name: "a space in the name", main: "[program: app]\ncommand=app\nautorestart=true", restarts: true},
		{name: "defaults", main: "[DEFAULT]\nautorestart=true\n" + app, restarts: true},
		{name: "a variable", main: app + "autorestart=%(ENV_AGAIN)s"},
		{name: "a later file", main: app + "autorestart=false\n[include]\nfiles=%(ENV_MORE)s.ini",
			files: map[string]string{"more.ini": "[program:app]\nautorestart=true"}, restarts: true},
		{name: "a hidden file", main: app + "autorestart=true\n[include]\nfiles=*.ini [!a].txt", restarts: true,
			files: map[string]string{".old.ini": app + "autorestart=false", "a.txt": app + "autorestart=false"}},
		{name: "a group named as another program", group: "other", restarts: true,
			main: "[group:other]\nprograms=other,app\n" + other + "autorestart=false\n" + app + "autorestart=true"},
		{name: "several processes in a group", group: "all", process: "app_01", restarts: true,
			main: "[group:all]\nprograms=other, app\n" + other + app +
				"autorestart=true\nnumprocs=2\nprocess_name=%(program_name)s_%(process_num)02d"},
	}
	var args []string
	want := ""
	for _, tt := range cases {
		dir := t.TempDir()
		main, group, process := filepath.Join(dir, "main.conf"), cmp.Or(tt.group, "app"), cmp.Or(tt.process, "app")
		files := map[string]string{"main.conf": "[supervisord]\n" + tt.main}
		maps.Copy(files, tt.files)
		for name, text := range files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		c, err := readSupervisord(main, group, process)
		if err != nil || c.restartsOn(0) != tt.restarts || c.restartsOn(1) != tt.restarts {
			t.Errorf("%s: %+v, %v", tt.name, c, err)
		}
		args = append(args, main, group, process)
		want += map[bool]string{true: "RestartUnconditionally\n", false: "False\n"}[tt.restarts]
	}

	path, _ := exec.LookPath("supervisord")
	script, _ := os.ReadFile(path)
	first, _, _ := strings.Cut(string(script), "\n")
	python, ok := strings.CutPrefix(first, "#!")
	if !ok || !strings.Contains(python, "python") {
		return
	}
	args = slices.Concat(strings.Fields(python), []string{"-c", `
import sys
from supervisor.options import ServerOptions
for main, group, process in zip(*[iter(sys.argv[1:])] * 3):
    o = ServerOptions()
    o.configfile = main
    o.process_config(do_usage=False)
    for g in o.process_group_configs:
        for p in g.process_configs:
            if (g.name, p.name) == (group, process):
                print(getattr(p.autorestart, "__name__", p.autorestart))
`}, args)
	var stderr strings.Builder
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stderr = &stderr
	if out, err := cmd.Output(); err != nil || string(out) != want {
		t.Errorf("supervisord reads\n%s%v %s\nwant\n%s", out, err, &stderr, want)
	}
}

// Policy returns nil only if it can verify that the server is restarted.
func TestJudgeOthers(t *testing.T) {
	for _, tt := range []struct {
		e       evidence
		verdict string
	}{
		{evidence{parent: "runsv"}, "fine"},
		{evidence{parent: "bash"}, "nobody"},
		{evidence{parent: supervisor.Launchd}, "doubtful"},
		{evidence{parent: supervisor.Daemon}, "doubtful"},
		{evidence{parent: "monit"}, "unknown"},
		{evidence{containerMain: true, hints: []string{"in a pod"}}, "unknown"},
	} {
		if got := judgement(tt.e.judge()); got != tt.verdict {
			t.Errorf("%v: %s, want %s", tt.e, got, tt.verdict)
		}
		if got := tt.e.isUnsupervised(42); got != (tt.verdict == "nobody") {
			t.Errorf("%v: alone: %v", tt.e, got)
		}
		if tt.verdict == "doubtful" && tt.e.checkHandOver(42, false) == nil {
			t.Errorf("%v: a hand-over is not refused", tt.e)
		}
	}
	if err := Exit(ExitConfig{}).Policy(t.Context()); judgement(err) != "unknown" {
		t.Errorf("exit without a supervisor: %v", err)
	}
}

// The variable of launchd is no evidence of supervision, since every shell on macOS has it.
func TestLaunchdVariableIsNoEvidence(t *testing.T) {
	want := gatherEvidence().String()
	for _, value := range []string{"0", "application.com.apple.Terminal.1.2", "org.example.sshd"} {
		t.Setenv("XPC_SERVICE_NAME", value)
		if got := gatherEvidence().String(); got != want {
			t.Errorf("%s: %s, want %s", value, got, want)
		}
	}
}

// A server started over SSH inherits the variables of sshd's supervisor, but is not supervised.
func TestInheritedVariables(t *testing.T) {
	for _, name := range []string{"SUPERVISOR_ENABLED", "KUBERNETES_SERVICE_HOST", "INVOCATION_ID"} {
		t.Setenv(name, "1")
	}
	if e := evidenceOf(false, false); len(e.hints) != 2 || !e.invocation {
		t.Errorf("behind a wrapper: %+v", e)
	}
	if e := evidenceOf(true, false); len(e.hints) != 0 || e.invocation {
		t.Errorf("typed at a prompt: %+v", e)
	}
	if e := evidenceOf(false, true); len(e.hints) != 0 || !e.invocation {
		t.Errorf("an orphan: %+v", e)
	}
}
