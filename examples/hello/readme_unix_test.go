//go:build unix

package main

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// readmeCommands returns the blocks of commands in a section of the README.
func readmeCommands(t *testing.T, heading string) (blocks []string) {
	t.Helper()
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Skip(err) // this copy of the module lacks the README
	}
	_, section, _ := strings.Cut(string(readme), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for i, part := range strings.Split(section, "```") {
		if i%2 == 1 && strings.HasPrefix(part, "\n") { // it names no language
			blocks = append(blocks, part[1:])
		}
	}
	return blocks
}

// The first commands of the README need nothing but a clone. The tests of examples/raftserver
// run the demo.
func TestReadmeFirstCommands(t *testing.T) {
	if got := readmeCommands(t, "See it"); len(got) != 1 || got[0] != "go run ./examples/raftserver demo\ngo test ./...\n" {
		t.Errorf("the README begins with %q", got)
	}
}

// The commands of "Your server" work as they are typed, in two shells at the top of the clone.
// Only the home directory and the server's address are the test's own. go mod tidy may download
// modules that the tests themselves do not need.
func TestReadmeYourServer(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	blocks := readmeCommands(t, "Your server")
	if len(blocks) != 3 {
		t.Fatalf("want the commands to start, upgrade and roll back, found %q", blocks)
	}
	free := proctest.Listen(t)
	env := append(os.Environ(), "HOME="+t.TempDir(), "ADDR="+free.Addr().String(), "GOWORK=", "GOFLAGS=", "GOSUMDB=off")
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOPATH", "GOENV"} { // by default they are below HOME
		value, err := exec.Command("go", "env", name).Output()
		if err != nil {
			t.Fatal(err)
		}
		env = append(env, name+"="+strings.TrimSpace(string(value)))
	}
	shell := func(script string) *exec.Cmd {
		cmd := exec.Command("sh", "-exc", script)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = "../..", env, t.Output(), t.Output()
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // no terminal for prompts, and a group to kill
		return cmd
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // a restart waits for idle connections
	get := func() (string, error) {
		res, err := client.Get("http://" + free.Addr().String())
		if err != nil {
			return "", err
		}
		defer res.Body.Close()
		text, err := io.ReadAll(res.Body)
		return string(text), err
	}

	freeport.Release(free)
	server := shell(`cp() { grep -q '"127.0.0.1:8080"' "$1"; sed "s/127.0.0.1:8080/$ADDR/" "$1" >"$2/main.go"; }` + "\n" + blocks[0])
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		server.Wait() // also waits for every process that holds its output open
	}()
	defer func() {
		syscall.Kill(-server.Process.Pid, syscall.SIGTERM)
		<-ended
	}()
	for _, err := get(); err != nil; _, err = get() {
		select {
		case <-ended:
			t.Fatal("the first shell has ended:", server.ProcessState)
		case <-time.After(50 * time.Millisecond): // nothing reports that it listens
		}
	}
	for i, version := range []string{"1.1.0", "1.0.0"} {
		if err := shell("cd ~/leaderlast-hello\n" + blocks[i+1]).Run(); err != nil {
			t.Fatal("the second shell:", err)
		}
		if text, err := get(); err != nil || text != "hello from "+version+"\n" {
			t.Fatalf("it serves %q, want version %s (error: %v)", text, version, err)
		}
	}
}

// The README's commands also set up a raft server, whose own imports must get the versions that the library requires.
func TestReadmeRaftServer(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	clone, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}

	script := `cp "$clone"/examples/raftkv/*.go . && rm *_test.go` + "\n"
	for line := range strings.Lines(readmeCommands(t, "Your server")[0]) {
		if strings.HasPrefix(line, "go mod ") {
			script += line
		}
	}
	script += "go list -deps . >/dev/null"

	cmd := exec.CommandContext(t.Context(), "sh", "-exc", script)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "clone="+clone, "GOWORK=", "GOFLAGS=", "GOSUMDB=off")
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, output)
	}
}
