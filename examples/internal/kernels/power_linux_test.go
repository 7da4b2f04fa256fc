package kernels

import (
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

const (
	// cutRequest is the line with which a guest asks the host to cut its power.
	cutRequest = "cut the power now"

	// The guest syncs sentinelFile with the first text, and overwrites it with the second right before the cut. That
	// write must be lost, or the cut would prove nothing.
	sentinelFile = "/sentinel"
	syncedText   = "synced"
	unsyncedText = "cached"
)

// A moment is a point in an upgrade at which the power is cut.
type moment struct {
	name      string
	event     string // where the server freezes; see reach in package testapp. "" is the observation.
	installed string // the version at the binary's path after the cut; "" if the last rename may not be durable yet
	staged    bool   // the operator has yet to start the run
	broken    bool   // the release exits in its trial
}

var moments = []moment{
	{name: "staged", event: oldVersion + " run.staged", installed: oldVersion, staged: true},
	{name: "preparing", event: oldVersion + " copies capabilities", installed: oldVersion},
	{name: "prepared", event: oldVersion + " member.prepared", installed: oldVersion},
	{name: "replaced", event: newVersion + " starts"},
	{name: "trial", event: newVersion + " serves"},
	{name: "accepted", event: newVersion + " member.accepted", installed: newVersion},
	{name: "observation", installed: newVersion},
	{name: "rollback", event: oldVersion + " starts", broken: true},
}

// The power fails during an upgrade on ext4. After the next boot, the binary's path holds a complete binary with its
// capabilities. A good release then finishes its upgrade without a crash on its record, and a broken one fails with
// member and reason.
//
// Killing QEMU loses the guest's page cache. It keeps the writes that have reached the virtual disk, as a disk without
// a volatile cache does.
func TestPowerCuts(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	var system *system
	if guestBoot() == "" {
		system = newSystem(t, linux61)
	}
	for _, m := range moments {
		t.Run(m.name, func(t *testing.T) {
			switch guestBoot() {
			case firstBoot:
				m.beforeCut(t)
			case secondBoot:
				m.afterCut(t)
			default:
				machine := system.newMachine(t)
				machine.runUntil(firstBoot, cutRequest)
				machine.runTest(secondBoot)
			}
		})
	}
}

// server returns the same installation in both boots.
func (m moment) server(t *testing.T) server {
	s := newServer(t, guestReleases, standaloneProduct, "READABLE=always")
	s.Dir = "/srv/app"
	s.Addr = "127.0.0.1:81"
	if m.broken {
		s.Env = append(s.Env, longTrial, "BROKEN="+newVersion)
	}
	return s
}

// beforeCut drives an upgrade to the moment, and waits there for the cut.
func (m moment) beforeCut(t *testing.T) {
	s := m.server(t)
	s.install()
	s.grantCapabilities()
	s.WriteFile(sentinelFile, []byte(syncedText), 0o644)
	unix.Sync()
	s.start()
	s.serves(oldVersion)

	if m.event == "" {
		s.upgrade()
		s.awaitWatched()
	} else {
		s.WriteFile("freeze-at", []byte(m.event), 0o644)
		s.Begin(s.command("upgrade", "--yes", "./release.zip"))
		s.AwaitLog("frozen at " + m.event)
	}

	sentinel, err := os.OpenFile(sentinelFile, os.O_WRONLY, 0)
	s.Must(err)
	_, err = sentinel.WriteString(unsyncedText)
	s.Must(err)
	fmt.Println(cutRequest)
	time.Sleep(s.Timeout)
	t.Fatal("the host has not cut the power")
}

func (m moment) afterCut(t *testing.T) {
	s := m.server(t)
	if got := string(s.read(sentinelFile)); got != syncedText {
		t.Fatalf("%s contains %q, want %q: the cut must lose exactly what was not synced", sentinelFile, got, syncedText)
	}
	installed := s.installedVersion()
	t.Logf("after the cut, %s is installed", installed)
	if m.installed != "" && installed != m.installed {
		t.Fatalf("want %s", m.installed)
	}

	s.Must(os.RemoveAll(s.Path("freeze-at")))
	s.start()
	if m.staged {
		s.serves(oldVersion)
		s.operate(upgradecmd.CodeOK, "start", "--yes")
	}
	run := s.awaitResult().Run

	if m.broken {
		s.checkFailure(run)
		s.checkCapabilities(s.serves(oldVersion))
		s.checkInstalled(oldVersion)
		return
	}
	if *run.Result != "finished" {
		t.Fatalf("the result of the run is %q, want finished: %s", *run.Result, run.Message)
	}
	s.checkCapabilities(s.serves(newVersion))
	s.checkInstalled(newVersion)
	s.awaitWatched()
	s.checkCrashes(0)
}
