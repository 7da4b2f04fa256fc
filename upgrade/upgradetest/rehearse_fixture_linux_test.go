package upgradetest_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/deptest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/upgradetest"
)

// A project is an author's Git repository with testdata/ledger in the subdirectory "server", tagged v1.0.0.
// The ledger requires signatures of two keys: a Go literal, and the embedded file release.pub. Its TestUpgrade is
// the example of Rehearse.
type project struct {
	t         *testing.T
	dir       string // of the module
	firstKey  string
	testsPath string // of the compiled tests of the ledger
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func newKey(t *testing.T) archive.PrivateKey {
	t.Helper()
	key, err := archive.GenerateKey()
	must(t, err)
	return key
}

func newProject(t *testing.T, testsPath string) *project {
	hosttest.Tool(t, "git")
	p := &project{t: t, dir: filepath.Join(t.TempDir(), "server"), firstKey: newKey(t).Public().String(),
		testsPath: testsPath}
	must(t, os.CopyFS(p.dir, os.DirFS("testdata/ledger")))
	asTest := strings.NewReplacer("package upgradetest_test", "package main", "testUpgrade", "TestUpgrade")
	p.write("upgrade_test.go", asTest.Replace(readFile(t, "example_rehearse_test.go")))
	library, err := filepath.Abs("../..")
	must(t, err)
	p.write("go.mod", strings.Replace(readFile(t, "../../go.mod"), deptest.Module, "example.com/ledger", 1)+
		fmt.Sprintf("require %[1]s v0.0.0\nreplace %[1]s => %[2]q\n", deptest.Module, library))
	p.write("go.sum", readFile(t, "../../go.sum"))
	p.write("release.pub", newKey(t).Public().Text())
	p.writeKeys("keys.go", p.firstKey)
	p.release()
	return p
}

// release commits the files to a new repository, and tags them v1.0.0.
func (p *project) release() {
	p.run("git", "init", "-q", "..")
	p.run("git", "add", ".")
	p.run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-qm", "Release")
	p.run("git", "tag", "v1.0.0")
}

func (p *project) write(name, text string) { hosttest.WriteFile(p.t, p.dir, name, text) }

func (p *project) writeKeys(name string, literals ...string) {
	p.write(name, fmt.Sprintf(`package main
import _ "embed"
//go:embed release.pub
var embedded string
func keys() (trusted []string, threshold int) { return append(%#v, embedded), 2 }
`, literals))
}

func (p *project) command(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), name, args...)
	cmd.Dir = p.dir
	cmd.Env = append(cmd.Environ(), "GOWORK=off", "GIT_CONFIG_GLOBAL=/dev/null")
	return cmd
}

func (p *project) run(name string, args ...string) string {
	p.t.Helper()
	out, err := p.command(name, args...).CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// test returns the command that runs one of the ledger's tests, and its temporary directory.
func (p *project) test(t *testing.T, name string, r upgradetest.Rehearsal) (cmd *exec.Cmd, tmp string) {
	tmp, err := os.MkdirTemp("", "rehearse-")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(tmp) })
	settings, err := json.Marshal(struct {
		upgradetest.Rehearsal
		Request, Check bool `json:",omitempty"` // hide the functions
	}{Rehearsal: r})
	must(t, err)
	cmd = p.command(p.testsPath, "-test.v", "-test.timeout=8m", "-test.run="+name)
	cmd.Env = append(cmd.Env, "TMPDIR="+tmp, "REHEARSAL="+string(settings))
	return cmd, tmp
}

// expect runs one of the ledger's tests. Its output must contain each of want, and nothing may be left behind.
func (p *project) expect(t *testing.T, name string, r upgradetest.Rehearsal, want ...string) {
	t.Helper()
	cmd, tmp := p.test(t, name, r)
	out, _ := cmd.CombinedOutput()
	t.Logf("%s", out)
	for _, text := range want {
		if !strings.Contains(string(out), text) {
			t.Errorf("the output lacks %q", text)
		}
	}
	if left := leftovers(tmp); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

// leftovers returns the files in tmp, and the processes that run a binary in it.
func leftovers(tmp string) []string {
	files, _ := filepath.Glob(tmp + "/*")
	return append(files, processesIn(tmp)...)
}

func processesIn(dir string) (found []string) {
	links, _ := filepath.Glob("/proc/[0-9]*/exe")
	for _, link := range links {
		if exe, _ := os.Readlink(link); strings.HasPrefix(exe, dir+"/") {
			found = append(found, link)
		}
	}
	return found
}
