package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/machinetest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/systemdtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A packager builds releases by the recipes of docs/reference/packages.md.
type packager struct{ *servertest.Server }

func newPackager(t *testing.T) packager {
	tiertest.Need(t, tiertest.CI)
	hosttest.Needs(t, os.Getuid() == 0, "root")
	machinetest.Needs(t, "dpkg-deb", "dpkg")
	p := packager{Server: servertest.New(t)}
	for _, recipe := range []string{"build-deb.sh", "deploy.yml"} {
		p.CopyFile(recipe, "../../docs/files/"+recipe)
	}
	return p
}

func (p packager) build(version string) { builds.Write(p, p.Path("raftkv"), version) }

// pack returns the path of a package of the last binary that was built.
func (p packager) pack(version string) string {
	p.Expect(p.Command("env", "VERSION="+version, "sh", "build-deb.sh"))(0)
	return p.Path("raftkv_" + version + ".deb")
}

// A root is the file system of one member. The server is an ordinary user with a capability, and only owns its state.
type root struct {
	*servertest.Server
	id string
}

func (r root) install(deb string) {
	r.Expect(r.Command("dpkg", "--root", r.Dir, "--log", os.DevNull, "--force-script-chrootless", "--force-bad-path", "-i", deb))(0)
}

func (r root) start(members string) {
	cmd := r.Command("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--inh-caps=+net_bind_service",
		"--ambient-caps=+net_bind_service", r.Tool, "-id", r.id, "-http", r.Addr, "-members", members, "-min-healthy", "2s")
	cmd.Dir, cmd.Env = r.Path("var/lib/raftkv"), append(cmd.Env, "RAFTKV_NO_UPGRADE=1")
	r.Must(errors.Join(os.Chmod(r.Root, 0o755), os.MkdirAll(cmd.Dir, 0o755), os.Chown(cmd.Dir, 65534, 65534)))
	r.Start(cmd)
}

// prints runs an upgrade command, which must exit with code and print each of want.
func (r root) prints(command string, code int, want ...string) {
	r.Helper()
	out := strings.Join(strings.Fields(r.Expect(r.Upgrade(strings.Fields(command)...))(code)), " ")
	for _, text := range want {
		if !strings.Contains(out, text) {
			r.Errorf("%s has not printed %q:\n%s", command, text, out)
		}
	}
}

func (r root) status() (s api.Status) {
	out, _ := r.Begin(r.Upgrade("status", "-o", "json"))()
	_ = json.Unmarshal([]byte(out), &s) // it stays empty while the server starts
	return s
}

// awaitVersion waits until three healthy members run version.
func (r root) awaitVersion(version string) {
	r.Helper()
	r.Await("all members serve "+version, func() bool {
		s := r.status()
		return s.Versions[version] == 3 &&
			!slices.ContainsFunc(s.Members, func(m api.StatusMember) bool { return !m.Healthy || m.NotServing != "" })
	})
}

// putOnLeader writes a key on the leader. Other members may decline, but each must answer.
func putOnLeader(ctx context.Context, roots []root, key string) error {
	for i := 0; ; i++ {
		answer, err := send(ctx, http.MethodPut, roots[i%len(roots)].Addr, key, key)
		if err == nil || answer == "" {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// elections counts the won elections, less those after a leader was starved of processor time.
func elections(roots []root) (n int) {
	for _, r := range roots {
		n += strings.Count(r.ServerLog(), "election won") - strings.Count(r.ServerLog(), "failed to contact quorum")
	}
	return n
}

func TestPackages(t *testing.T) {
	p := newPackager(t)
	machinetest.Needs(t, "ansible-playbook", "ansible-core")
	t.Parallel()
	var roots []root
	var addresses []string
	inventory := "[raftkv]\n"
	for _, id := range []string{"m1", "m2", "m3"} {
		r, peers := root{servertest.New(t), id}, proctest.Listen(t)
		freeport.Release(peers)
		r.Label = id
		r.Tool = r.Path("usr/bin/raftkv")
		r.Env = []string{"RAFTKV_DIR=" + r.Path("var/lib/raftkv/raftkv-upgrades")}
		r.Timeout *= 2 // the leader waits over three minutes for a member that does not start
		r.WriteFile("var/lib/dpkg/status", nil, 0o644)
		roots, addresses = append(roots, r), append(addresses, id+"="+peers.Addr().String())
		inventory += id + " ansible_connection=local root=" + r.Dir + "\n"
	}
	installAll := func(deb string) {
		for _, r := range roots {
			r.install(deb)
		}
	}
	m1, members := roots[0], strings.Join(addresses, ",")
	p.build("1.0.0")
	installAll(p.pack("1.0.0"))
	p.build("1.1.0")
	good := p.pack("1.1.0")
	for _, r := range roots {
		r.start(members)
	}
	m1.awaitVersion("1.0.0")

	m1.prints("check", 0, "Upgrades are off", "already runs its installed file", "result: ready")

	written := 0
	stop := m1.StartTraffic(func() error { written++; return putOnLeader(t.Context(), roots, fmt.Sprint("/", written)) })
	installAll(good)
	m1.prints("status", 0, "restart --installed")
	m1.prints("check", 0, "m3 pass installed-file The server can restart into its installed file, version 1.1.0.")
	m1.prints("restart --yes", upgradecmd.CodeRefused, "restart --installed")
	before := elections(roots)
	m1.prints("restart --installed --yes --watch", 0, "restarted 3 of 3", "Now running: 1.1.0")
	traffic, held := stop(), elections(roots)-before
	if t.Logf("%+v; %d elections", traffic, held); traffic.Failed > 0 || held != 1 {
		t.Error("want no failed request, and one election")
	}
	m1.awaitVersion("1.1.0")
	m1.prints("status --exit-code", 0, "severity=ok", "RAFTKV_NO_UPGRADE")

	// The third package answers its probe, but no longer knows one of the server's flags.
	p.build("1.2.0")
	binary, err := os.ReadFile(p.Path("raftkv"))
	p.Must(err)
	p.WriteFile("raftkv", bytes.ReplaceAll(binary, []byte("min-healthy"), []byte("min-unknown")), 0o755)
	installAll(p.pack("1.2.0"))
	leader := roots[slices.IndexFunc(m1.status().Members, func(m api.StatusMember) bool { return m.Role == "leader" })]
	leader.prints("restart --installed --yes --watch", upgradecmd.CodeNeedsHands,
		"restarted 0 of 3", "installed on m1 m2 m3", "reinstall the previous package (1.1.0)")
	down := slices.DeleteFunc(slices.Clone(roots), func(r root) bool { return len(r.Processes()) > 0 })
	if len(down) != 1 {
		t.Fatalf("%d members are down", len(down))
	}
	p.Must(putOnLeader(t.Context(), []root{leader}, "/with-two"))
	installAll(good)
	down[0].start(members)
	m1.awaitVersion("1.1.0")
	m1.prints("restart --installed --allow-downgrade --yes --watch", 0, "3 already ran")

	p.build("1.3.0")
	p.WriteFile("inventory", []byte(inventory), 0o644)
	p.Env = []string{"HOME=" + p.Dir, "LC_ALL=C.UTF-8", "ANSIBLE_REMOTE_TMP=" + p.Path("tmp")}
	const exception = "etc/needrestart/conf.d/raftkv.conf"
	packaged, err := os.ReadFile(m1.Path(exception))
	p.Must(errors.Join(err, os.RemoveAll(m1.Path("etc/needrestart"))))
	for _, changed := range []string{"changed=4", "changed=0"} {
		out := p.Expect(p.Command("ansible-playbook", "-i", "inventory", "deploy.yml"))(0)
		if !regexp.MustCompile(`m1 +: ok=\d+ +` + changed).MatchString(out) {
			t.Errorf("want %s:\n%s", changed, out)
		}
	}
	if played, err := os.ReadFile(m1.Path(exception)); !bytes.Equal(played, packaged) {
		t.Errorf("for needrestart, the play has written %q (%v), and the package %q", played, err, packaged)
	}
	m1.awaitVersion("1.3.0")
	for _, r := range roots {
		for i := range written {
			key := fmt.Sprint("/", i+1)
			if value, err := send(t.Context(), http.MethodGet, r.Addr, key, ""); value != key {
				t.Fatalf("%s has %q for %s: %v", r.id, value, key, err)
			}
		}
	}
}

// The unit and the maintainer scripts of the recipe, for a server on a privileged port.
func TestPackageUnderSystemd(t *testing.T) {
	p := newPackager(t)
	machinetest.Needs(t, "needrestart", "needrestart")
	t.Parallel()
	for _, version := range []string{"1.0.0", "1.1.0"} {
		p.build(version)
		p.pack(version)
	}
	m := systemdtest.Boot(t, map[string]string{"/opt/debs": p.Dir, "/opt/needrestart": "/etc/needrestart"})
	m.Must(`set -e; mkdir -p /var/lib/dpkg /var/upper /var/work /etc/default; touch /var/lib/dpkg/status
		mount -t overlay overlay -o lowerdir=/usr,upperdir=/var/upper,workdir=/var/work /usr
		cp -r /opt/needrestart /etc
		echo 'ARGS=-http 127.0.0.1:80 -min-healthy 1s' >/etc/default/raftkv
		dpkg -i /opt/debs/raftkv_1.0.0.deb; systemctl enable --now raftkv`)
	const upgrade = "RAFTKV_DIR=/var/lib/raftkv/raftkv-upgrades raftkv upgrade "
	const show = "systemctl show -p MainPID,ActiveState raftkv"
	before := m.Must(show)
	m.Must("dpkg -i /opt/debs/raftkv_1.1.0.deb")

	// In list mode, needrestart prints the restarts that it would make, and then those that it defers.
	listed := m.Must("needrestart -r l -l")
	due, deferred, _ := strings.Cut(listed, "being deferred")
	if strings.Contains(due, "raftkv.service") || !strings.Contains(deferred, "raftkv.service") {
		t.Errorf("needrestart does not defer the service:\n%s", listed)
	}

	m.Must(upgrade + "restart --installed --yes --watch")
	if status, after := m.Must(upgrade+"status --exit-code"), m.Must(show); !strings.Contains(status, "1.1.0") || after != before {
		t.Errorf("the unit went from %q to %q:\n%s", before, after, status)
	}
	if open := m.Must("find /var/lib/raftkv ! -type l ! -type s -perm /077"); open != "" {
		t.Errorf("other users have permissions for:\n%s", open)
	}

	const links = "find /etc/systemd/system -name raftkv.service"
	if m.Must(links) == "" {
		t.Error("the upgrade has disabled the service")
	}
	m.Must("dpkg --purge raftkv && test -d /var/lib/raftkv/data")
	if state, left := m.Must(show), m.Must(links); !strings.Contains(state, "=inactive") || left != "" {
		t.Errorf("after the removal, the unit has %q, and these links: %s", state, left)
	}
}
