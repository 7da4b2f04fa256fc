// Package tooltest runs the programs of the module internal/testsupport/testtools for tests, and calls
// them by net/rpc over their standard input and output.
//
// Those programs are built on modules that only tests need. If a test imported such a
// module, it would be in the go.mod of the library, and raise its version in every
// application that uses the library.
package tooltest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

// dir is the directory of the module with the programs, or "" if there is none above the test.
var dir = sync.OnceValue(func() string {
	for at, _ := os.Getwd(); ; at = filepath.Dir(at) {
		tools := filepath.Join(at, "internal", "testsupport", "testtools")
		if _, err := os.Stat(filepath.Join(tools, "go.mod")); err == nil {
			return tools
		}
		if at == filepath.Dir(at) {
			return ""
		}
	}
})

// Available reports whether the source of the programs is there. It is in a clone. It is
// not in the module cache, which leaves out nested modules.
func Available() bool { return dir() != "" }

// Need skips the test if the programs are not available, or fails it where all must run.
func Need(t testing.TB) {
	t.Helper()
	hosttest.Needs(t, Available(), "the module internal/testsupport/testtools, which a clone of the project has")
}

// A Tool is a running program. It ends with Close, or with the test binary.
type Tool struct {
	name   string
	client *rpc.Client
	stderr bytes.Buffer // may be read once wait has returned
	wait   func() error
}

// starting keeps parallel tests from compiling the same program at the same time.
var starting sync.Mutex

// Start builds and starts the program in the directory name of the module, and returns
// once it serves.
func Start(name string) (*Tool, error) {
	starting.Lock()
	defer starting.Unlock()
	// go test reuses a result unless a file has changed that the test has looked at.
	if _, err := os.ReadDir(filepath.Join(dir(), name)); err != nil {
		return nil, fmt.Errorf("tooltest: start %s: %w", name, err)
	}
	tool := &Tool{name: name}
	cmd := exec.Command("go", "run", "./"+name)
	cmd.Dir, cmd.Stderr = dir(), &tool.stderr
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=") // both would be meant for the library
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, fmt.Errorf("tooltest: start %s: %w", name, err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("tooltest: start %s: %w", name, err)
	}
	tool.client, tool.wait = rpc.NewClient(pipes{out, in}), sync.OnceValue(cmd.Wait)
	if err := tool.call(readiness+".Ping", true, nil); err != nil {
		return nil, err
	}
	return tool, nil
}

// Call calls a method of the value that the program has given to Serve. reply may be nil.
// If the program has died, the error has its output.
func (t *Tool) Call(method string, arg, reply any) error {
	return t.call(service+"."+method, arg, reply)
}

func (t *Tool) call(method string, arg, reply any) error {
	err := t.client.Call(method, arg, reply)
	if err == nil || errors.As(err, new(rpc.ServerError)) {
		return err
	}
	return errors.Join(fmt.Errorf("tooltest: call %s of %s: %w", method, t.name, err), t.Close())
}

// Close ends the program, and waits for that.
func (t *Tool) Close() error {
	t.client.Close()
	if err := t.wait(); err != nil {
		return fmt.Errorf("tooltest: %s failed: %w\n%s", t.name, err, &t.stderr)
	}
	return nil
}

// Serve is for the programs: it answers calls of the methods of receiver, which have the
// form that net/rpc asks for, until the standard input ends.
func Serve(receiver any) error {
	server := rpc.NewServer()
	err := errors.Join(server.RegisterName(service, receiver), server.RegisterName(readiness, pinger{}))
	if err != nil {
		return err
	}
	server.ServeConn(pipes{os.Stdin, os.Stdout})
	return nil
}

// The names of the services of each program.
const service, readiness = "Tool", "Ready"

// A pinger tells Start that the program serves.
type pinger struct{}

func (pinger) Ping(bool, *bool) error { return nil }

// pipes is a connection made of one pipe for each direction.
type pipes struct {
	io.Reader
	io.WriteCloser
}
