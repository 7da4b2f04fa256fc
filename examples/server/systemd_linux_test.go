package main

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/systemdtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	upgradeapi "github.com/leaderlast/leaderlast/upgrade/api"
)

// unitOfThePage returns a unit from docs/reference/systemd.md, with further arguments for the server.
func unitOfThePage(t *testing.T, name, args string) string {
	t.Helper()
	unit := systemdtest.Unit(t, "../../docs/reference/systemd.md", name)
	const end = "--upgrade-key /etc/kvd/release.pub"
	if !strings.Contains(unit, end) {
		t.Fatalf("the command line of unit %s does not end with %s", name, end)
	}
	return strings.Replace(unit, end, end+" "+args, 1)
}

// An installedUnit is a server that a unit of systemd runs.
type installedUnit struct {
	supervised
	unit string
}

// startUnit starts version 1.0.0 by a unit of the page, with further arguments.
func startUnit(t *testing.T, unit, args string) *installedUnit {
	t.Helper()
	return startUnitOf(t, filepath.Join(built(t, "1.0.0"), "kvd"), unit, args)
}

// startUnitOf is like startUnit, but installs the given binary.
func startUnitOf(t *testing.T, binary, unit, args string) *installedUnit {
	t.Helper()
	if testing.Short() {
		t.Skip("boots a systemd")
	}
	opt, etc, state := t.TempDir(), t.TempDir(), t.TempDir()
	m := systemdtest.Boot(t, map[string]string{"/opt/kvd": opt, "/etc/kvd": etc, "/var/lib/kvd": state})
	key := builds.Key(t)
	copyFile(t, binary, filepath.Join(opt, "kvd"))
	copyFile(t, filepath.Join(built(t, "1.0.0"), "kvctl"), filepath.Join(opt, "kvctl"))
	for name, text := range map[string]string{"release.pub": key.Public().Text(), unit: unitOfThePage(t, unit, args)} {
		if err := os.WriteFile(filepath.Join(etc, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	m.Must("useradd --system --no-create-home kvd && chown -R kvd /opt/kvd && chmod 755 /opt/kvd /etc/kvd /var/lib/kvd" +
		" && cp /etc/kvd/" + unit + " /run/systemd/system && systemctl daemon-reload && systemctl start " + unit)
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := m.Run("journalctl --no-pager -u " + unit + " | tail -n 100")
			t.Logf("log of the unit:\n%s", log)
		}
	})
	k := &kvd{t: t, data: state, key: key, url: "http://127.0.0.1:8092",
		http: &http.Client{Transport: &http.Transport{DialContext: m.Dial, ExpectContinueTimeout: patience}}}
	k.pid = k.info().PID
	return &installedUnit{supervised{kvd: k, m: m, start: "systemctl start " + unit,
		stop:        "systemctl stop " + unit + " && test success = $(systemctl show --property=Result --value " + unit + ")",
		resetStarts: "systemctl reset-failed " + unit}, unit}
}

// property returns a systemd property of the unit.
func (u *installedUnit) property(name string) string {
	u.t.Helper()
	return u.m.Must("systemctl show --property=" + name + " --value " + u.unit)
}

// set changes a setting of the unit, which goes on running.
func (u *installedUnit) set(setting string) {
	u.t.Helper()
	dir := "/run/systemd/system/" + u.unit + ".d"
	u.m.Must("mkdir -p " + dir + " && printf '[Service]\\n" + setting + "\\n' >" + dir + "/test.conf && systemctl daemon-reload")
}

// For a unit that systemd would not restart, check suggests a setting, which is sufficient.
func TestSystemdPolicy(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	u := startUnit(t, "kvd.service", "--min-healthy 200ms")
	judged := func() upgradeapi.Check { t.Helper(); return u.checkResult("restart-policy") }
	if c := judged(); c.Result != upgradeapi.Pass {
		t.Errorf("the unit of the page: %+v", c)
	}
	if mode := u.m.Must("stat -c '%a %U' /var/lib/kvd"); mode != "700 kvd" {
		t.Errorf("the data is not for its user alone: %s", mode)
	}
	u.set("StartLimitBurst=3")
	if c := judged(); c.Severity != upgradeapi.Warning || !strings.Contains(c.Seen, "=3 in 5min, and RestartSec=1s") {
		t.Errorf("too few starts: %+v", c)
	}
	u.set("Restart=on-failure")
	if c := judged(); c.Result != upgradeapi.Fail || c.Severity != upgradeapi.Warning {
		t.Errorf("on-failure: %+v", c)
	}
	u.set("Restart=no")
	c := judged()
	if c.Result != upgradeapi.Fail || c.Severity != upgradeapi.Blocker ||
		!strings.Contains(c.Fix.Command, "Restart=always") {
		t.Errorf("no: %+v", c)
	}
	u.m.Must("rm /run/systemd/system/kvd.service.d/test.conf")
	u.m.Must(strings.ReplaceAll(c.Fix.Command, "sudo ", ""))
	if c := judged(); c.Result != upgradeapi.Pass {
		t.Errorf("after the fix: %+v", c)
	}
}

// TestSystemd runs the documented units under a real systemd.
func TestSystemd(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	type cell struct{ method, unit, args string }
	matrix := tiertest.NewMatrix(t, "exit")
	for _, c := range []cell{
		{"exec", "kvd.service", ""},
		{"hand-over", "kvd-handover.service", ""},
		{"exit", "kvd.service", "--restart exit"},
	} {
		matrix.Run(c.method, func(t *testing.T) {
			t.Parallel()
			u := startUnit(t, c.unit, c.args+" --min-healthy 200ms --confirm-timeout 15s")
			began := u.property("MainPID")
			u.installs("1.1.0", 2)
			if now := u.property("MainPID"); (now == began) != (c.method == "exec") {
				t.Errorf("systemd knows process %s, before it knew %s", now, began)
			}
			u.testFailures(supervisedFaults()...)
			if got := u.property("ActiveState"); got != "active" {
				t.Errorf("the unit is %s", got)
			}
			u.checkOutput(9)
		})
	}
}

// TestSystemdRollingRestart: systemd follows the server through restarts by each method, and an upgrade after them.
func TestSystemdRollingRestart(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	for method, unit := range map[string]string{
		"exec": "kvd.service", "exit": "kvd.service", "hand-over": "kvd-handover.service",
	} {
		t.Run(method, func(t *testing.T) {
			t.Parallel()
			u := startUnit(t, unit, "--min-healthy 200ms --restart "+method)
			for range 2 {
				before := u.property("MainPID")
				u.m.Must("KVD_DATA=/var/lib/kvd /opt/kvd/kvd upgrade restart --yes --watch")
				u.ownsMain()
				if now := u.property("MainPID"); (now == before) != (method == "exec") {
					t.Errorf("the main process was %s, and is %s", before, now)
				}
			}
			u.installs("1.1.0", 2)
			u.stopsGracefully()
		})
	}
}

// The oldest library version hands over to the current one, and back. If a release fails, before or after it serves,
// the previous binary keeps serving. The remaining process is always a child of systemd.
func TestSystemdEarlier(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	ways := []faults.Kind{faults.ExitsAtOnce, faults.Start}
	old := func(version string, way faults.Kind) string {
		return releasedBinary(t, committest.Oldest, version, "main.spoilt="+string(way))
	}
	first := releasedBinary(t, committest.Oldest, "1.0.0")
	u := startUnitOf(t, first, "kvd-handover.service", "--min-healthy 200ms --confirm-timeout 1m")
	for n, way := range ways {
		u.expectRollback(build{version: "1.1.0", fault: way}, uint64(2+n), "1.0.0")
	}
	u.installs("1.1.0", 4)
	u.ownsMain()
	u.stopsGracefully()
	u.m.Must(u.start)
	u.serving("1.1.0")

	for n, way := range ways {
		u.expectArchiveRollback(string(way), packedAs(t, build{version: "1.2.0"}, uint64(5+n), u.key, func(c *archive.PackConfig) {
			c.Files[0].Path = old("1.2.0", way)
		}), "1.1.0")
	}
	u.rollsBack("1.0.0", "")
	u.ownsMain()
	u.rollsBack("1.1.0", "?to=1.1.0") // a version that was rolled back must be named
	u.ownsMain()
	main := u.property("MainPID")
	u.m.Must("kill -KILL " + main)
	u.serving("1.1.0")
	if now := u.property("MainPID"); now == main || now == "0" {
		t.Errorf("after the death of %s the main process is %s", main, now)
	}
}

// rollsBack rolls back to the previous version.
func (u *installedUnit) rollsBack(version, query string) {
	u.t.Helper()
	u.do(http.MethodDelete, "system/upgrade/stage", nil) // otherwise the next rollback would refer to the same run
	u.do(http.MethodPost, "system/upgrade/rollback"+query, nil).ok(u.t, http.StatusAccepted)
	if end := u.ends(); end.status != string(tracking.Finished) {
		u.t.Fatalf("the rollback to %s: %+v", version, end)
	}
	u.serving(version)
}

// ownsMain waits until systemd regards the unit's main process as its own child. systemd reports a main process that is
// not.
func (u *installedUnit) ownsMain() {
	u.t.Helper()
	for limit := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		main := u.property("MainPID")
		others, _ := u.m.Run("journalctl --no-pager -o cat -u " + u.unit + " | grep -o 'Supervising process [0-9]* which is not our child' | tail -n 1")
		if parent, err := u.m.Run("ps -o ppid= -p " + main); err == nil && strings.TrimSpace(parent) == "1" && !strings.Contains(others, " "+main+" ") {
			return
		}
		if time.Now().After(limit) {
			u.t.Fatalf("the main process is %s, and systemd says: %s", main, others)
		}
	}
}
