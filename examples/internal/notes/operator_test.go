//go:build linux

package notes

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	shellquote "github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/examples/internal/apptest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

var builds = apptest.NewBuilds()

func TestMain(m *testing.M) { servertest.Main(m, 6, builds) }

// An operator runs one installed server, without a supervisor.
type operator struct {
	apptest.App
	hooks string
	notes int // number of notes sent to the server
}

// newOperator returns the operator of a server whose data are called data in its working directory.
func newOperator(t *testing.T, data, hooks string) *operator {
	hosttest.Tool(t, "sqlite3")
	s := &operator{App: apptest.New(t, builds, "NOTES=1", "DATA="+data, "HOOKS="+hooks), hooks: hooks}
	s.Env = append(s.Env, "RELEASES="+s.Path("../releases"))
	s.CopyFile("release.pub", builds.KeyFile(t))
	return s
}

func (s *operator) binary() string { return s.Path("app") }

func versionOf(minor int) string { return fmt.Sprintf("1.%d.0", minor) }

// describe configures the schema and the flaw of a version.
func (s *operator) describe(version string, schema int, flaw string) {
	hosttest.WriteFile(s, s.Path("../releases"), version, fmt.Sprint(schema, " ", flaw))
}

// install installs a binary of version 1.0.0, and starts it.
func (s *operator) install(binary string) {
	s.CopyFile("app", binary)
	s.describe("1.0.0", 1, "")
	s.start()
}

// current returns a binary of the given version with the current library.
func (s *operator) current(version string) string { return builds.Binary(s, version) }

// archive returns the release with the given minor version.
func (s *operator) archive(minor int) string { return builds.Archive(s, versionOf(minor)) }

// start starts the server, and waits until it answers or has ended.
func (s *operator) start() {
	s.Helper()
	s.launch()
	s.answers()
}

// launch starts the server, and waits for its first output.
func (s *operator) launch() {
	s.Helper()
	before := s.ServerLog()
	s.Start(s.Command(s.binary()))
	s.Await("the server has started", func() bool { return s.ServerLog() != before })
}

// answers waits until the server answers, and reports false if it has ended instead.
func (s *operator) answers() (yes bool) {
	s.Helper()
	s.Await("the server answers or ends", func() bool {
		_, _, err := s.get("")
		yes = err == nil
		return yes || len(s.Processes()) == 0
	})
	return yes
}

// get returns the version that answers and its notes, which are nil if it cannot read them.
func (s *operator) get(query string) (version string, notes []string, err error) {
	text, err := s.Get("/?" + query)
	words := strings.Fields(text)
	switch {
	case len(words) == 0:
		return "", nil, fmt.Errorf("no answer: %v", err)
	case err != nil:
		return words[0], nil, nil
	}
	return words[0], words[1:], nil
}

// add has the server store one more note, and returns it.
func (s *operator) add() string {
	s.Helper()
	s.notes++
	if version, notes, err := s.get(fmt.Sprint("add=", s.notes)); notes == nil {
		s.Fatalf("%s has not stored a note: %v", version, err)
	}
	return strconv.Itoa(s.notes)
}

// serves checks the version and the notes that the server returns.
func (s *operator) serves(want string) {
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

// run runs an upgrade command, and returns its output and exit code.
func (s *operator) run(args ...string) (string, int) {
	s.Helper()
	out, code := s.Begin(s.Upgrade(args...))()
	if !slices.Contains(args, "json") {
		s.Logf("$ upgrade %s\n%s(exit code %d)", strings.Join(args, " "), out, code)
	}
	return out, code
}

// ends runs an upgrade command, which must exit with code and print each of texts.
func (s *operator) ends(code int, args []string, texts ...string) string {
	s.Helper()
	out, got := s.run(args...)
	for _, text := range texts {
		if !strings.Contains(servertest.OneLine(out), text) {
			s.Errorf("upgrade %v does not say %q", args, text)
		}
	}
	if got != code {
		s.Fatalf("upgrade %v ends with %d, want %d", args, got, code)
	}
	return out
}

func (s *operator) ok(args ...string) string {
	s.Helper()
	return s.ends(0, args)
}

func (s *operator) status() (status api.Status) {
	s.Helper()
	out, code := s.run("status", "-o", "json") // a critical status has an exit code
	s.Must(json.Unmarshal([]byte(out), &status))
	if status.ObservedBy == "" {
		s.Fatalf("status has the exit code %d:\n%s", code, out)
	}
	return status
}

// named returns the command suggested in screen that contains all of words, or nil if there is none.
func (s *operator) named(screen string, words ...string) []string {
	commands := regexp.MustCompile(`(?m)upgrade ((?:put-back|rollback)[^#\n]*)`)
	for _, m := range commands.FindAllStringSubmatch(screen, -1) {
		command, err := shellquote.Split(m[1])
		if err == nil && !slices.ContainsFunc(words, func(w string) bool { return !slices.Contains(command, w) }) {
			return command
		}
	}
	return nil
}

// follow runs and confirms a command that screen suggests.
func (s *operator) follow(screen string, words ...string) (string, int) {
	s.Helper()
	command := s.named(screen, words...)
	switch {
	case command == nil:
		s.Fatalf("no command with %q is named in:\n%s", words, screen)
	case command[0] == "rollback":
		command = append(command, "--watch")
	case !slices.Contains(command, "--program"): // advice in the server's log refers to the server's own binary
		command = append(command, "--program", s.binary())
	}
	return s.run(append(command, "--yes")...)
}

// notesIn returns the notes in the data at path, without changing those.
func (s *operator) notesIn(path string) []string {
	s.Helper()
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, "notes.db")
	}
	copy := filepath.Join(s.TempDir(), "db")
	for _, log := range []string{"", "-wal"} {
		if text, err := os.ReadFile(path + log); err == nil {
			s.Must(os.WriteFile(copy+log, text, 0o600))
		}
	}
	return strings.Fields(s.Expect(s.Command("sqlite3", "-bail", copy, "select * from notes"))(0))
}
