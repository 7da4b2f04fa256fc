package main

import (
	"context"
	"database/sql"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A year simulates an unattended fleet, its maintainer, and the platform that replaces its machines.
type year struct {
	*fleet
	image    string    // the disk of a member that has run v0
	up       []*member // the oldest first
	down     *member
	replaced int
}

// A fleet installs six releases automatically: the second is bad, the third brings a new key, and the fourth is signed
// by that alone, migrates, and is withdrawn. Every machine is replaced twice from the first image, and one is always
// down.
func TestYear(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	y := newYear(t)
	y.up[0].do("auto", "install", "--min-age", "1s", "--bake-time", "3s", "--waves", "1,50%")

	y.publish("1.1.0", "", "release")
	y.installs("1.1.0", "finished")
	y.passes("1.1.0")

	y.publish("1.2.0", faults.Start, "release")
	y.installs("1.2.0", "failed")
	y.passes("1.1.0")

	y.publish("1.3.0", "", "release")
	y.sign([]string{"release", "next"}, "feed", "require", "1.3.0")
	y.installs("1.3.0", "finished")
	y.passes("1.3.0")

	y.publish("1.4.0", "", "next")
	y.installs("1.4.0", "finished")
	y.sign([]string{"release", "next"}, "feed", "withdraw", "1.4.0", "--reason", "it rounds prices wrongly")
	y.passes("1.4.0")

	y.publish("1.5.0", "", "next")
	y.installs("1.5.0", "finished")
	y.passes("1.5.0")

	y.publish("1.6.0", "", "next")
	y.installs("1.6.0", "finished")
	y.settled("1.6.0", append(y.up, y.down.boot())...)

	if y.replaced != 2*(len(y.up)+1) {
		t.Errorf("%d machines were replaced", y.replaced)
	}
	for _, m := range y.members[len(y.members)-y.replaced:] {
		if m.CatchUp && m.starts(v0) > 0 {
			t.Errorf("%s has served with the binary of its image", m.ID)
		}
	}
	if out, code := y.up[0].try("status", "--exit-code"); code != exitOK {
		t.Errorf("the status ends with %d:\n%s", code, out)
	}
}

func newYear(t *testing.T) *year {
	y := &year{fleet: newFleet(t, sharedPostgres(t).URL(), quick)}
	y.image, y.settings.Feed = filepath.Join(y.dir, "image"), filepath.Join(y.dir, "site")
	key, err := builds.Key(t).Text("")
	check(t, err)
	servertest.WriteFile(t, filepath.Join(y.dir, "release.key"), []byte(key), 0o600)
	y.tool("keygen", "--no-password", "--out", "next")
	old, next := builds.KeyFile(t), filepath.Join(y.dir, "next.pub")
	y.settings.Keys = map[string][]string{"1.3.0": {old, next}, "1.4.0": {next}, "1.5.0": {next}, "1.6.0": {next}}
	y.grow(5)
	for _, m := range y.members {
		m.inject(irreversible, "1.4.0")
	}
	y.up, y.down = slices.Clone(y.members[1:]), y.members[0]
	y.down.crash()
	y.copyDisk(y.down.dir, y.image)
	return y
}

func (y *year) copyDisk(from, to string) {
	y.t.Helper()
	check(y.t, os.RemoveAll(to))
	if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
		y.t.Fatalf("%v: %s", err, out)
	}
}

// tool runs a command as the maintainer.
func (y *year) tool(args ...string) {
	y.t.Helper()
	cmd := exec.Command(builds.Binary(y.t, v0), append([]string{"upgrade"}, args...)...)
	cmd.Dir = y.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		y.t.Fatalf("upgrade %v: %v\n%s", args, err, out)
	}
}

// sign runs a command that changes the feed.
func (y *year) sign(keys []string, args ...string) {
	y.t.Helper()
	for _, key := range keys {
		args = append(args, "--key", key+".key")
	}
	y.tool(append(args, "--to", y.settings.Feed)...)
}

// publish releases a version. The feed keeps the signature that the image trusts.
func (y *year) publish(version string, flaw faults.Kind, key string) {
	y.t.Helper()
	path := filepath.Join(y.dir, version, "bin", runtime.GOOS, runtime.GOARCH, "shop")
	builds.Write(y.t, path, version, "main.spoilt="+string(flaw))
	args := []string{"publish", version, "--version", version, "--yes"} // one key may leave the feed for a moment
	if version == v1 {
		args = append(args, "--new")
	}
	if y.sign([]string{key}, args...); key != "release" {
		y.sign([]string{"release", key}, "feed", "renew")
	}
}

// installs waits until the automatic upgrade to a version has ended with a status.
func (y *year) installs(version, status string) {
	y.t.Helper()
	y.up[0].awaitStatus(version+" is tried", func(s upgrade.Status) bool {
		return s.Run != nil && s.Run.To == version && s.Status != "staging" && s.Status != "staged"
	})
	if s := y.up[0].ends(status); status == "finished" {
		y.names(s, y.down)
	}
}

// passes simulates two months, in which two machines are replaced and another fails. Afterwards all running members
// must serve version.
func (y *year) passes(version string) {
	y.t.Helper()
	y.up = append(y.up, y.down.boot())
	y.settled(version, y.up...)
	slices.SortFunc(y.up, func(a, b *member) int { return slices.Index(y.members, a) - slices.Index(y.members, b) })
	for _, old := range y.up[:2] {
		old.terminate()
		m := y.machine(v0)
		y.copyDisk(y.image, m.dir)
		m.CatchUp = y.replaced%2 == 1
		m.start()
		y.up, y.replaced = append(y.up, m), y.replaced+1
	}
	y.up = y.up[2:]
	y.settled(version, y.up...)
	y.down, y.up = y.up[0], y.up[1:]
	y.down.crash()
	y.up[0].awaitStatus(y.down.ID+" is missed", func(s upgrade.Status) bool { r, _ := row(s, y.down.ID); return !r.Healthy })
	y.ageHistory(60 * 24 * time.Hour)
}

// ageHistory moves the past runs back in time, since only one automatic upgrade begins in a day.
func (y *year) ageHistory(by time.Duration) {
	y.t.Helper()
	db, err := sql.Open("pgx", y.database)
	check(y.t, err)
	defer db.Close()
	record := sqlcluster.New(db, sqlcluster.Config{Name: y.settings.Fleet}).Record()
	y.await(func(ctx context.Context) error {
		data, rev, err := record.Load(ctx, runstate.KeyHistory)
		if err != nil {
			return err
		}
		history, err := runstate.DecodeHistory(data)
		check(y.t, err)
		for i := range history.Runs {
			history.Runs[i].Started = history.Runs[i].Started.Add(-by)
		}
		data, err = history.Encode()
		check(y.t, err)
		_, err = record.Swap(ctx, runstate.KeyHistory, rev, data)
		return err
	})
}
