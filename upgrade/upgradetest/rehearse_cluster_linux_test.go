package upgradetest

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// An authorsTest captures the output of Rehearse.
type authorsTest struct {
	testing.TB
	output strings.Builder
}

func (a *authorsTest) Logf(format string, args ...any) { fmt.Fprintf(&a.output, format+"\n", args...) }
func (a *authorsTest) Log(args ...any)                 { fmt.Fprintln(&a.output, args...) }

func (a *authorsTest) Fatalf(format string, args ...any) {
	a.Logf(format, args...)
	runtime.Goexit()
}

// expectOutput runs a rehearsal, whose output must contain each of want.
func expectOutput(t *testing.T, r Rehearsal, want ...string) {
	t.Helper()
	author := &authorsTest{TB: t}
	t.Cleanup(func() { t.Log(&author.output) }) // after the servers have added their logs
	var rehearsal sync.WaitGroup
	rehearsal.Go(func() { Rehearse(author, r) })
	rehearsal.Wait()
	for _, text := range want {
		if !strings.Contains(author.output.String(), text) {
			t.Errorf("the output lacks %q", text)
		}
	}
}

// addTag adds a word unless it is empty, and returns the member's words.
func addTag(ctx context.Context, addr, word string) ([]string, error) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	fmt.Fprintln(c, word)
	answer, err := io.ReadAll(c)
	words, ok := strings.CutPrefix(string(answer), "ok ")
	if !ok {
		return nil, fmt.Errorf("answer %q (error: %v)", answer, err)
	}
	return strings.Fields(words), nil
}

// tagsRehearsal rehearses the binaries of testdata/tags in bin.
func tagsRehearsal(bin, flaw string) Rehearsal {
	var written []string
	return Rehearsal{
		Old: filepath.Join(bin, "1.0.0/tags"), New: filepath.Join(bin, "1.1.0/tags"), Members: 3,
		Args:    []string{"-id=m{number}", "-listen={addr}", "-raft={host}:7000", "-certs={certs}", "-join={join:{addr}}"},
		Env:     []string{"FLAW=" + flaw},
		Files:   map[string]string{"release.pub": "{key}"},
		Request: func(ctx context.Context, addr string) error { _, err := addTag(ctx, addr, "load"); return err },
		Check: func(ctx context.Context, step Step) error {
			got, err := addTag(ctx, step.Addr, "")
			if err != nil || slices.ContainsFunc(written, func(w string) bool { return !slices.Contains(got, w) }) {
				return fmt.Errorf("it has %q, want %q (error: %v)", got, written, err)
			}
			word := fmt.Sprint("w", len(written))
			if _, err = addTag(ctx, step.Leader, word); err == nil {
				written = append(written, word)
			}
			return err
		},
	}
}

// installedVersion returns the version of the binary that is installed in a member's directory.
func installedVersion(t *testing.T, dir string) string {
	out, err := exec.Command("go", "version", "-m", filepath.Join(dir, "tags")).Output()
	_, version, _ := strings.Cut(string(out), "main.version=")
	if err != nil || len(version) < 5 {
		t.Fatalf("no version in %s: %v", out, err)
	}
	return version[:5]
}

func TestRehearseCluster(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	if testing.Short() {
		t.Skip("builds servers, and upgrades them")
	}
	t.Parallel()
	bin := t.TempDir()
	for _, version := range []string{"1.0.0", "1.1.0"} {
		out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w -X main.version="+version,
			"-o", filepath.Join(bin, version, "tags"), "./testdata/tags").CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	matrix := tiertest.NewMatrix(t, "each version leads, and every member is checked", "leader loses writes")
	matrix.Run("each version leads, and every member is checked", func(t *testing.T) {
		t.Parallel()
		r, dirs, last := tagsRehearsal(bin, ""), map[string]string{}, map[string]map[string]string{}
		check := r.Check
		r.SkipRollback, r.Check = true, func(ctx context.Context, step Step) error {
			if dirs[step.Addr] = step.Dir; step.Name != "start" {
				if last[step.Name] == nil {
					last[step.Name] = map[string]string{}
				}
				last[step.Name][step.Addr] = installedVersion(t, step.Dir) + " under " + installedVersion(t, dirs[step.Leader])
			}
			return check(ctx, step)
		}
		expectOutput(t, r, "next release: accepted", "restored a snapshot of the new version")
		got := map[string]int{}
		for step, members := range last {
			for _, versions := range members {
				got[step+": "+versions]++
			}
		}
		if diff := cmp.Diff(map[string]int{
			"old leader: 1.0.0 under 1.0.0": 1, "old leader: 1.1.0 under 1.0.0": 2,
			"new leader: 1.0.0 under 1.1.0": 1, "new leader: 1.1.0 under 1.1.0": 2,
			"upgrade: 1.1.0 under 1.1.0": 3, "restart: 1.1.0 under 1.1.0": 3,
		}, got); diff != "" {
			t.Errorf("checked members (-want +got):\n%s", diff)
		}
	})
	for flaw, want := range map[string][]string{
		"leader refuses":       {failsAsLeader, "refused"},
		"leader is unreliable": {failsAsLeader, "refused"},
		"leader crashes":       {"fails as the leader"},
		"leader loses writes":  {failsAsLeader, "Rehearsal.Check: it has"},
		"wrong values":         {appliesWrongly, `step "old leader" failed: member m`, `"W0"`},
		"rejects entries":      {`step "old leader" failed`, "rejected log entry"},
		"follower refuses":     {failsAsFollower, "Rehearsal.Request", "refused"},
		"new entries":          {unreadable, "Rehearsal.Check: it has"},
		"fatal entries":        {unreadable, "has exited"},
		"cannot persist":       {`step "upgrade" failed`, "could not write a snapshot"},
		"cannot restore":       {`step "restart" failed`, "has exited"},
		"new snapshots":        {`step "rollback" failed`, "restored a snapshot of the new version"},
		"takes no snapshot":    {"snapshots NOT TESTED", "next release: accepted"},
	} {
		matrix.Run(flaw, func(t *testing.T) {
			t.Parallel()
			expectOutput(t, tagsRehearsal(bin, flaw), want...)
		})
	}
	matrix.Run("the watchdog hides no crash", func(t *testing.T) {
		t.Parallel()
		r := tagsRehearsal(bin, "follower crashes once")
		r.Check = func(_ context.Context, step Step) error {
			if step.Name != "new leader" {
				return nil
			}
			return os.WriteFile(filepath.Join(step.Dir, "crash"), nil, 0o600)
		}
		expectOutput(t, r, errCrashed.Error(), "that member's output")
	})
	for name, c := range map[string]struct {
		members       int
		lastArg, want string
	}{
		"one member":        {1, "-join={join:{addr}}", "next release: accepted"},
		"five members":      {5, "-join={join:{addr}}", "next release: accepted"},
		"fixed leader":      {3, "-fixed={peers:{member}={host}}", "NOT TESTED: the same member leads"},
		"separate clusters": {3, "-join=", "the number of members is 1 instead of 3"},
	} {
		matrix.Run(name, func(t *testing.T) {
			t.Parallel()
			r := tagsRehearsal(bin, "")
			r.Members, r.Args[len(r.Args)-1] = c.members, c.lastArg
			expectOutput(t, r, c.want)
		})
	}
}

func TestRehearseRefusesSettings(t *testing.T) {
	for want, change := range map[string]func(r *Rehearsal){
		"Members is 2;":          func(r *Rehearsal) { r.Members = 2 },
		"Members is -1;":         func(r *Rehearsal) { r.Members = -1 },
		"Members is 10;":         func(r *Rehearsal) { r.Members = 10 },
		"differ between members": func(r *Rehearsal) { r.BuildFlags = []string{"-ldflags=-X main.id={member}"} },
		`"{peers}" has an incom`: func(r *Rehearsal) { r.Args = []string{"{peers}"} },
		`"J={join:m1" has an in`: func(r *Rehearsal) { r.Env = []string{"J={join:{member}"} },
	} {
		r := tagsRehearsal("", "")
		r.Old, r.New, r.Revision = "", "", "v1.0.0"
		change(&r)
		expectOutput(t, r, want)
	}
}

func TestRehearsePlaceholders(t *testing.T) {
	h := &rehearser{keys: keyring{}}
	for _, name := range []string{"m1", "m2", "m3"} {
		h.members = append(h.members, &member{Server: servertest.New(t), name: name})
	}
	h.Args = []string{`{"id":{number},"all":[{peers:{"id":"{member}"}}],"join":"{join:{member}}","x":"{name}"}`}
	for members, unknown := range map[int]string{0: `["{number}" "{peers:"`, 3: `["{name}"]`} {
		h.Members = members
		if err := h.configure(); err != nil || !strings.Contains(h.startAdvice(), unknown) {
			t.Errorf("%d members: error %v, advice %q", members, err, h.startAdvice())
		}
		for i, join := range []string{"", "m1", "m1"}[:members] {
			want := fmt.Sprintf(`{"id":%d,"all":[{"id":"m1"},{"id":"m2"},{"id":"m3"}],"join":%q,"x":"{name}"}`, i+1, join)
			if got := h.members[i].args[0]; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
	}
}
