package main

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/machinetest"
	"github.com/leaderlast/leaderlast/internal/testsupport/systemdtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	upgradeapi "github.com/leaderlast/leaderlast/upgrade/api"
)

// A manager is a service manager other than systemd, with its configuration on the page.
type manager struct {
	name        string
	tool, pkg   string // executable and its Debian package
	heading     string // where to start searching the docs for file; may be ""
	file        string // name of the configuration in the docs
	config      string // further setup commands, run after file is written
	prepare     string // commands that start the manager
	boots       bool   // a systemd runs in the machine
	start, stop string // stop returns when the server has ended
	line        string // line of the configuration that check asks for if it is missing
	without     string // line that is left out
}

func managers() []manager {
	const wait = "while pgrep -x kvd >/dev/null; do sleep 0.05; done"
	all := []manager{
		{name: "OpenRC", tool: "supervise-daemon", pkg: "openrc", file: "/etc/init.d/kvd",
			// Create the files that a real boot would, and that Debian's package expects.
			prepare: "cd /run && mkdir -p openrc/started openrc/starting openrc/stopping openrc/inactive openrc/wasinactive openrc/failed" +
				" openrc/hotplugged openrc/exclusive openrc/daemons openrc/options openrc/tmp openrc/scheduled && touch openrc/softlevel /etc/insserv.conf",
			start: "rc-service kvd start", stop: "rc-service kvd stop; " + wait, line: "respawn_max=0"},
		{name: "runit", tool: "runsvdir", pkg: "runit", file: "/etc/service/kvd/run",
			prepare: "runsvdir /etc/service >/var/log/kvd.log 2>&1 & until sv status /etc/service/kvd >/dev/null; do sleep 0.05; done",
			start:   "sv start /etc/service/kvd", stop: "sv -w 60 stop /etc/service/kvd"},
		{name: "s6", tool: "s6-svscan", pkg: "s6", file: "/run/service/kvd/run",
			prepare: "s6-svscan /run/service >/var/log/kvd.log 2>&1 & until s6-svok /run/service/kvd; do sleep 0.05; done",
			start:   "s6-svc -u /run/service/kvd", stop: "s6-svc -wD -d /run/service/kvd"},
		{name: "supervisord", tool: "supervisord", pkg: "supervisor", file: "/etc/supervisor/conf.d/kvd.conf",
			config: `printf '%s\n' '[unix_http_server]' 'file=/run/supervisor.sock' '[supervisord]' 'logfile=/var/log/kvd.log' 'pidfile=/run/supervisord.pid' \
				'[rpcinterface:supervisor]' 'supervisor.rpcinterface_factory = supervisor.rpcinterface:make_main_rpcinterface' \
				'[supervisorctl]' 'serverurl=unix:///run/supervisor.sock' '[include]' 'files = conf.d/*.conf' >/etc/supervisor/supervisord.conf;`,
			prepare: "supervisord -c /etc/supervisor/supervisord.conf",
			start:   "supervisorctl start kvd || supervisorctl status kvd | grep RUNNING", stop: "supervisorctl stop kvd", line: "autorestart=true"},
	}
	for _, first := range []manager{
		{name: "tini", tool: "tini", pkg: "tini", start: "tini --"},
		{name: "catatonit", tool: "catatonit", pkg: "catatonit", start: "catatonit --"},
		{name: "process 1", tool: "unshare", pkg: "util-linux"},
	} {
		// A container that is restarted whenever it exits, until it is stopped.
		first.file = "docker run"
		first.start = "rm -f /run/stopped; (while ! test -e /run/stopped; do unshare --pid --mount-proc --fork --kill-child " + first.start +
			" $(cat /run/command); done) >>/var/log/kvd.log 2>&1 &"
		first.stop = "touch /run/stopped; kill -TERM $(pgrep -P $(pgrep -x unshare)); " + wait
		all = append(all, first)
	}
	return all
}

// configuration returns the manager's configuration from docs/reference/supervisors.md, with further arguments for the
// server.
func (m manager) configuration(t *testing.T, args string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/reference/supervisors.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), m.heading)
	_, text, _ = strings.Cut(text, "`"+m.file+"`")
	_, text, _ = strings.Cut(text, "\n```")
	_, text, _ = strings.Cut(text, "\n")
	text, _, _ = strings.Cut(text, "```")
	const end = "--upgrade-key /etc/kvd/release.pub"
	if !strings.Contains(text, end) {
		t.Fatalf("the page has no %s with a command line that ends with %s", m.file, end)
	}
	if m.without != "" {
		text = strings.Replace(text, m.without+"\n", "", 1)
	}
	return strings.Replace(text, end, end+" "+args, 1)
}

// Most managers run only in the proof tier, which would notice too late that the page has lost a configuration.
func TestManagersAreOnThePage(t *testing.T) {
	for _, m := range managers() {
		if !strings.Contains(m.configuration(t, ""), "/opt/kvd/kvd") {
			t.Errorf("the configuration for %s does not start the server", m.name)
		}
	}
}

// runs starts version 1.0.0 under the manager as documented, with further arguments.
func (m manager) runs(t *testing.T, args string) *supervised {
	t.Helper()
	machinetest.Needs(t, m.tool, m.pkg)
	opt, etc, state := t.TempDir(), t.TempDir(), t.TempDir()
	binds := map[string]string{"/opt/kvd": opt, "/etc/kvd": etc, "/var/lib/kvd": state}
	var box *machinetest.Machine
	if m.boots {
		box = systemdtest.Boot(t, binds)
	} else {
		box = machinetest.Start(t, binds, machinetest.Idle()...)
	}
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := box.Run("tail -n 100 /var/log/kvd.log; ps -axfo pid,ppid,user,args")
			t.Logf("log of the server:\n%s", log)
		}
	})
	key := builds.Key(t)
	for _, name := range []string{"kvd", "kvctl"} {
		copyFile(t, filepath.Join(built(t, "1.0.0"), name), filepath.Join(opt, name))
	}
	text, path := m.configuration(t, args), m.file
	if !filepath.IsAbs(path) { // a command line that ends with the server's arguments
		path = "/run/command"
		text = text[strings.Index(text, "/opt/kvd/kvd serve"):]
	}
	for name, text := range map[string]string{"release.pub": key.Public().Text(), "file": text} {
		if err := os.WriteFile(filepath.Join(etc, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	box.Must("useradd --system --no-create-home kvd && chown -R kvd /opt/kvd /var/lib/kvd && chmod 755 /opt/kvd /etc/kvd /var/lib/kvd" +
		" && ln -sfT /run /var/run && mkdir -p /var/log /etc/pam.d " + filepath.Dir(path) + " && install -m 755 /etc/kvd/file " + path +
		" && echo 'group: files' >/etc/nsswitch.conf && for a in auth account password session; do echo $a required pam_permit.so; done >/etc/pam.d/other")
	box.Must(m.config + m.prepare)
	box.Must(m.start)
	k := &kvd{t: t, data: state, key: key, url: "http://127.0.0.1:8092",
		http: &http.Client{Transport: &http.Transport{DialContext: box.Dial, ExpectContinueTimeout: patience}}}
	s := &supervised{kvd: k, m: box, start: m.start, stop: m.stop}
	box.Await("a server that listens", s.listens)
	s.serving("1.0.0")
	return s
}

// check describes the behaviour of each service manager before anything changes, and its advice is sufficient.
func TestManagers(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	all := managers()
	for _, m := range all {
		if m.name == "supervisord" { // started by Debian's unit, which is not asked
			m.name += " in a unit"
			// For systemd it has started as soon as its process runs, which is before it answers.
			m.boots, m.prepare = true, "cp /lib/systemd/system/supervisor.service /run/systemd/system/manager.service && systemctl daemon-reload"+
				" && systemctl start manager && until supervisorctl pid >/dev/null; do sleep 0.05; done"
			all = append(all, m)
		}
	}
	matrix := tiertest.NewMatrix(t, "supervisord")
	for _, m := range all {
		matrix.Run(m.name, func(t *testing.T) {
			t.Parallel()
			m.without = m.line
			s := m.runs(t, "--restart hand-over")
			if c := s.checkResult("restart-method"); c.Result != upgradeapi.Fail ||
				!strings.Contains(c.Fix.Text, "exec in place") {
				t.Errorf("a hand-over: %+v", c)
			}
			c := s.checkResult("restart-policy")
			switch {
			case m.file == "docker run":
				if c.Result != upgradeapi.Fail || c.Severity != upgradeapi.Warning ||
					!strings.Contains(c.Fix.Text, "--restart always") {
					t.Errorf("a container: %+v", c)
				}
				return
			case m.line != "":
				if c.Result != upgradeapi.Fail || c.Severity != upgradeapi.Warning || !strings.Contains(c.Fix.Text, m.line) || !strings.Contains(c.Fix.Text, m.file) {
					t.Errorf("without %s: %+v", m.line, c)
				}
				s.m.Must("sed -i 's|^directory=.*|&\\n" + m.line + "|' " + m.file + " && " + strings.ReplaceAll(c.Fix.Command, "sudo ", ""))
				s.m.Await("a server that listens", s.listens)
				c = s.checkResult("restart-policy")
			}
			if c.Result != upgradeapi.Pass {
				t.Errorf("as on the page: %+v", c)
			}
		})
	}
}

// A binary in a container image is not upgraded, and check suggests an alternative. A binary on a volume is upgraded.
func TestContainer(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	all := managers()
	m := all[len(all)-1]
	s := m.runs(t, "--min-healthy 200ms")
	s.m.Must("touch /run/.containerenv") // as podman does
	if c := s.checkResult("container"); c.Result != upgradeapi.Pass || !strings.Contains(c.Seen, "mounted at /opt/kvd") {
		t.Errorf("on a volume: %+v", c)
	}
	s.installs("1.1.0", 2)
	s.m.Must(m.stop + "; mkdir -p /srv/kvd && cp /opt/kvd/kvd /opt/kvd/kvctl /srv/kvd && sed -i s,/opt/kvd/,/srv/kvd/, /run/command")
	s.m.Must(m.start)
	s.m.Await("a server that listens", s.listens)
	if c := s.checkResult("container"); c.Result != upgradeapi.Fail || !strings.Contains(c.Fix.Text, "Build an image with the new binary") {
		t.Errorf("in the image: %+v", c)
	}
	s.upload("system/upgrade/stage", packed(t, "1.2.0", 3, s.key, nil)).ok(t, http.StatusCreated)
	if got := s.do(http.MethodPost, "system/upgrade/run", nil); got.status != http.StatusConflict || !strings.Contains(string(got.body), "belongs to a container image") {
		t.Errorf("a start: %d %s", got.status, got.body)
	}
}

// When put-back kills a hung version, it lets the service manager start the previous one, so only one server runs.
func TestPutBackManaged(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	all := managers()
	m := all[slices.IndexFunc(all, func(m manager) bool { return m.name == "OpenRC" })]
	s := m.runs(t, "--confirm-timeout 5m --log-level debug")
	s.upload("system/upgrade/stage", packedAs(t, build{version: "1.1.0", fault: faults.Hangs}, 2, s.key, nil)).ok(t, http.StatusCreated)
	s.do(http.MethodPost, "system/upgrade/run", nil).ok(t, http.StatusAccepted)
	s.m.Await("a version that hangs", func() bool { _, err := s.m.Run("grep way=hangs /var/log/kvd.log"); return err == nil })
	if output := s.m.Must("/opt/kvd/kvd upgrade put-back --yes"); !strings.Contains(output, "supervise-daemon has started it") {
		t.Errorf("it says: %s", output)
	}
	s.serving("1.0.0")
	if n := s.m.Must("pgrep -c kvd"); n != "1" {
		t.Errorf("%s servers", n)
	}
}

// With the documented configuration of each service manager, upgrades succeed, faulty releases roll back, and a stop
// waits for clients.
func TestManaged(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	type cell struct {
		manager
		method string
	}
	var cells []cell
	for _, m := range managers() {
		cells = append(cells, cell{m, "exec"}, cell{m, "exit"})
	}
	for _, c := range cells {
		t.Run(c.name+"/"+c.method, func(t *testing.T) {
			t.Parallel()
			args := "--min-healthy 200ms --confirm-timeout 15s --restart " + c.method
			if c.method == "exit" && c.file == "docker run" {
				args += " --supervised" // this supervisor cannot be detected
			}
			s := c.runs(t, args)
			s.installs("1.1.0", 2)
			s.testFailures(supervisedFaults()...)
		})
	}
}
