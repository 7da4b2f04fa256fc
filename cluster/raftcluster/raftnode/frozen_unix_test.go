//go:build unix

package raftnode_test

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// helperEnv holds the directory of a member that runs as a process of its own.
const helperEnv = "RAFTNODE_TEST_HELPER"

func TestMain(m *testing.M) {
	if dir := os.Getenv(helperEnv); dir != "" {
		os.Exit(help(dir))
	}
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(4)
	before := len(goroutines())
	code := m.Run()
	if left := leakedGoroutines(before); code == 0 && left != "" {
		fmt.Printf("these goroutines outlive the tests:\n%s\n", left)
		code = 1
	}
	os.Exit(code)
}

// help runs a member until its standard input ends.
func help(dir string) int {
	servers, err := os.ReadFile(filepath.Join(dir, "servers"))
	if err != nil {
		return 1
	}
	c := raftnode.Config{ID: "frozen", Dir: filepath.Join(dir, "raft"), FSM: &counts{}, Raft: fastConfig()}
	for line := range strings.Lines(string(servers)) {
		id, addr, _ := strings.Cut(strings.TrimSpace(line), " ")
		c.Bootstrap = append(c.Bootstrap, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(addr)})
		if id == c.ID {
			file := os.NewFile(3, "listener")
			c.Listener, err = raftnode.Listen(context.Background(), func(string, func() (*os.File, error)) (*os.File, error) { return file, nil }, "", addr)
			if err != nil {
				fmt.Fprintln(os.Stderr, err)
				return 1
			}
		}
	}
	c.TLS, err = raftnode.LoadTLS(filepath.Join(dir, democerts.CAFile), filepath.Join(dir, democerts.CertFile), filepath.Join(dir, democerts.KeyFile))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	n, err := raftnode.Open(context.Background(), c)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	fmt.Println("open")
	bufio.NewReader(os.Stdin).ReadByte()
	if err := n.Close(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// A suspended leader keeps its connections and never answers. It delays the commands of other members by at most an
// election, and none is applied twice when it resumes.
func TestFrozenLeader(t *testing.T) {
	tiertest.Slow(t)
	s := prepare(t, nil, "a", "b", "frozen")
	f := s.members[2]
	dir := t.TempDir()
	var servers strings.Builder
	for _, m := range s.servers {
		fmt.Fprintf(&servers, "%s %s\n", m.ID, m.Address)
	}
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "servers"), []byte(servers.String()), 0o600), s.ca.Write(dir, f.id)); err != nil {
		t.Fatal(err)
	}
	file, err := f.listener.(interface{ File() (*os.File, error) }).File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), helperEnv+"="+dir)
	cmd.ExtraFiles = []*os.File{file}
	cmd.Stderr = f.log
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceValue(func() error {
		cmd.Process.Signal(syscall.SIGCONT)
		in.Close()
		return cmd.Wait()
	})
	t.Cleanup(func() { stop() })
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "open\n" {
		t.Fatalf("%q, %v", line, err)
	}
	a, b := s.members[0], s.members[1]
	a.start()
	a.DisableAttemptTimeout() // only the leader change can end a call to the frozen leader
	b.start()
	await(t, "leadership of the other process", func() bool {
		_, id := a.Raft().LeaderWithID()
		for _, m := range []*member{a, b} {
			if m.Raft().State() == raft.Leader {
				m.Membership().TransferLeadership(testContext(t), "frozen")
			}
		}
		return id == f.id
	})
	var done []string
	apply := func(command string) {
		t.Helper()
		if _, err := a.Apply(testContext(t), []byte(command)); err != nil {
			t.Errorf("%s: %v", command, err)
		}
		done = append(done, command)
	}
	apply("before")
	if err := cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	// The signal is asynchronous, so the leader could still answer until it is reported as stopped.
	if _, err := syscall.Wait4(cmd.Process.Pid, nil, syscall.WUNTRACED, nil); err != nil {
		t.Fatal(err)
	}
	apply("frozen")
	if err := cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	apply("after")
	s.awaitApplied(done)
	if err := stop(); err != nil {
		t.Errorf("the other process: %v", err)
	}
}
