//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/hosttest"
	"github.com/leaderlast/leaderlast/internal/proctest"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// made is the directory of the programs, their archives and the key.
var made string

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(6)
	var err error
	if made, err = os.MkdirTemp("", "notes-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(made)
	m.Run()
}

// today is the program as it is built now. It is also the operator's tool.
var today = sync.OnceValues(func() (string, error) {
	path := filepath.Join(made, "tool")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags", "-s -w", "-o", path, ".").CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return path, exec.Command(path, "upgrade", "keygen", "--no-password", "--out", filepath.Join(made, "release")).Run()
})

// patience is how long anything may take before a test gives up.
const patience = 90 * time.Second

// A site is one installed server that nobody starts again, and its operator.
type site struct {
	*testing.T
	dir, data, hooks, addr string
	tool                   string
	notes                  int // that were offered to the server
}

// newSite returns a site whose data are called data in its working directory.
func newSite(t *testing.T, data, hooks string) *site {
	hosttest.Tool(t, "sqlite3")
	free := proctest.Listen(t)
	freeport.Release(free)
	s := &site{T: t, data: data, hooks: hooks, addr: free.Addr().String()}
	var err error
	s.tool, err = today()
	s.must(err)
	s.dir, err = os.MkdirTemp("", "site-") // shorter than that of the test, for a socket
	s.must(err)
	s.must(os.Mkdir(s.path("home"), 0o700))
	t.Cleanup(func() {
		defer os.RemoveAll(s.dir)
		if s.kill(); t.Failed() {
			t.Logf("the log of the server:\n%s", s.log())
		}
	})
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }
func (s *site) program() string         { return s.path("home/notes") }

func (s *site) log() string {
	text, _ := os.ReadFile(s.path("log"))
	return string(text)
}

func versionOf(minor int) string { return fmt.Sprintf("1.%d.0", minor) }

// write writes program to path as a version.
func (s *site) write(path, program string, minor int) {
	text, err := os.ReadFile(program)
	s.must(err)
	s.must(os.MkdirAll(filepath.Dir(path), 0o700))
	syscall.ForkLock.RLock() // a child of another test would keep the file busy
	defer syscall.ForkLock.RUnlock()
	s.must(os.WriteFile(path, bytes.Replace(text, []byte(stamp), fmt.Appendf(nil, "<version %-7s>", versionOf(minor)), 1), 0o755))
}

// describe says which schema a version reads, and what is wrong with it.
func (s *site) describe(version string, schema int, flaw string) {
	hosttest.WriteFile(s, s.path("releases"), version, fmt.Sprint(schema, " ", flaw))
}

// install starts program as version 1.0.0.
func (s *site) install(program string) {
	s.write(s.program(), program, 0)
	s.describe("1.0.0", 1, "")
	s.start()
}

var packing sync.Mutex

// archive returns the signed release of program as a version.
func (s *site) archive(program string, minor int) string {
	packing.Lock()
	defer packing.Unlock()
	dir := program + "-" + versionOf(minor)
	if _, err := os.Stat(dir + ".zip"); err != nil {
		s.write(filepath.Join(dir, "bin/linux", runtime.GOARCH, "notes"), program, minor)
		s.ok("pack", "--stored", "--version", versionOf(minor), "--counter", strconv.Itoa(minor+1), "--out", dir+".zip", dir)
		s.ok("sign", "--key", filepath.Join(made, "release.key"), dir+".zip")
	}
	return dir + ".zip"
}

func (s *site) env() []string {
	return []string{"PATH=" + os.Getenv("PATH"), proctest.Variable + "=" + os.Getenv(proctest.Variable), "ADDR=" + s.addr,
		"KEY=" + filepath.Join(made, "release.pub"), "RELEASES=" + s.path("releases"), "DATA=" + s.data, "HOOKS=" + s.hooks}
}

// start starts the server, and waits until it answers or has ended.
func (s *site) start() {
	s.Helper()
	s.launch()
	s.answers()
}

// launch starts the server in the background of a shell.
func (s *site) launch() {
	s.Helper()
	cmd := exec.Command("sh", "-c", `"$0" >>../log 2>&1 &`, s.program())
	cmd.Dir, cmd.Env, cmd.SysProcAttr = s.path("home"), s.env(), &syscall.SysProcAttr{Setsid: true}
	before := s.log()
	s.must(cmd.Run())
	s.until("the server has started", func() bool { return s.log() != before })
}

// answers waits until the server answers, and reports false if it has ended instead.
func (s *site) answers() (yes bool) {
	s.Helper()
	s.until("the server answers or ends", func() bool {
		_, _, err := s.get("")
		yes = err == nil
		return yes || len(s.processes()) == 0
	})
	return yes
}

// processes returns those that run a program of this site.
func (s *site) processes() (pids []int) {
	links, _ := filepath.Glob("/proc/[0-9]*/exe")
	for _, link := range links {
		if exe, _ := os.Readlink(link); strings.HasPrefix(exe, s.dir+"/") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(link)))
			pids = append(pids, pid)
		}
	}
	return pids
}

// kill ends the server, and waits until its locks and its port are free.
func (s *site) kill() {
	var killed []int
	s.until("all processes have ended", func() bool {
		for _, pid := range s.processes() {
			syscall.Kill(pid, syscall.SIGKILL)
			killed = append(killed, pid)
		}
		return !slices.ContainsFunc(killed, func(pid int) bool {
			open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/fd/*", pid))
			return len(open) > 0
		})
	})
}

func (s *site) until(what string, done func() bool) {
	s.Helper()
	for end := time.Now().Add(patience); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			s.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// get returns the version that answers and its notes, which are nil if it cannot read them.
func (s *site) get(query string) (version string, notes []string, err error) {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	res, err := client.Get("http://" + s.addr + "/?" + query)
	if err != nil {
		return "", nil, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	words := strings.Fields(string(text))
	if err != nil || len(words) == 0 {
		return "", nil, fmt.Errorf("%q: %v", text, err)
	}
	if res.StatusCode != http.StatusOK {
		return words[0], nil, nil
	}
	return words[0], words[1:], nil
}

// add has the server store one more note, and returns it.
func (s *site) add() string {
	s.Helper()
	s.notes++
	if version, notes, err := s.get(fmt.Sprint("add=", s.notes)); notes == nil {
		s.Fatalf("%s has not stored a note: %v", version, err)
	}
	return strconv.Itoa(s.notes)
}

// serves makes sure which version answers, and with which notes.
func (s *site) serves(want string) {
	s.Helper()
	s.answers()
	version, notes, err := s.get("")
	if notes == nil {
		notes = []string{"cannot read them"}
	}
	if got := strings.Join(append([]string{version}, notes...), " "); got != want || err != nil {
		s.Fatalf("the server answers %q, %v; want %q", got, err, want)
	}
}

// run gives a command of the operator, and returns what it has written and its exit code.
func (s *site) run(args ...string) (string, int) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.tool, append([]string{"upgrade"}, args...)...)
	cmd.Dir, cmd.Env = s.path("home"), s.env()
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		s.Fatalf("upgrade %v: %v\n%s", args, err, out)
	}
	if code := cmd.ProcessState.ExitCode(); !slices.Contains(args, "json") {
		s.Logf("$ upgrade %s\n%s(exit code %d)", strings.Join(args, " "), out, code)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// ends is run for a command that has to end with code, and to say each of texts.
func (s *site) ends(code int, args []string, texts ...string) string {
	s.Helper()
	out, got := s.run(args...)
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			s.Errorf("upgrade %v does not say %q", args, text)
		}
	}
	if got != code {
		s.Fatalf("upgrade %v ends with %d, want %d", args, got, code)
	}
	return out
}

func (s *site) ok(args ...string) string {
	s.Helper()
	return s.ends(0, args)
}

func (s *site) status() (status api.Status) {
	s.Helper()
	s.must(json.Unmarshal([]byte(s.ok("status", "-o", "json")), &status))
	return status
}

// named returns the words of the command on a screen that has all of these words; nil if there is none.
func (s *site) named(screen string, words ...string) []string {
	for _, m := range regexp.MustCompile(`(?m)upgrade ((?:put-back|rollback)[^#\n]*)`).FindAllStringSubmatch(screen, -1) {
		command, err := shellquote.Split(m[1])
		if err == nil && !slices.ContainsFunc(words, func(w string) bool { return !slices.Contains(command, w) }) {
			return command
		}
	}
	return nil
}

// follow gives the command that a screen names, and says yes.
func (s *site) follow(screen string, words ...string) (string, int) {
	s.Helper()
	command := s.named(screen, words...)
	switch {
	case command == nil:
		s.Fatalf("no command with %q is named in:\n%s", words, screen)
	case command[0] == "rollback":
		command = append(command, "--watch")
	case !slices.Contains(command, "--program"): // the log of the server means its own program
		command = append(command, "--program", s.program())
	}
	return s.run(append(command, "--yes")...)
}

// notesIn returns the notes in the data at path, without changing those.
func (s *site) notesIn(path string) []string {
	s.Helper()
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, "notes.db")
	}
	copy := filepath.Join(s.TempDir(), "db")
	for _, log := range []string{"", "-wal"} {
		if text, err := os.ReadFile(path + log); err == nil {
			s.must(os.WriteFile(copy+log, text, 0o600))
		}
	}
	text, err := query(copy, "select * from notes")
	s.must(err)
	return strings.Fields(text)
}
