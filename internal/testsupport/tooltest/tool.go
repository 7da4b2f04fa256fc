// Package tooltest runs the tools in the module internal/testsupport/testtools, and calls them with net/rpc over their
// standard input and output.
//
// The tools depend on modules that only tests need. If a test imported such a module, it would be in the library's
// go.mod, and raise its version in every application that uses the library.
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

// dir returns the directory of the testtools module, searching upwards from the test. It returns "" if there is none.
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

// Available reports whether the source of the test tools is present. A clone has it, but the module cache omits nested
// modules.
func Available() bool { return dir() != "" }

// Need skips the test if the test tools are not available, or fails it if LEADERLAST_NOSKIP is set.
func Need(t testing.TB) {
	t.Helper()
	hosttest.Needs(t, Available(), "the module internal/testsupport/testtools, which a clone of the project has")
}

// A Tool is a running test tool. It exits on Close, or with the test binary.
type Tool struct {
	name   string
	client *rpc.Client
	stderr bytes.Buffer // may be read once wait has returned
	wait   func() error
}

// starting keeps parallel tests from compiling the same tool at the same time.
var starting sync.Mutex

// Start builds and starts the tool in the directory name of the testtools module, and waits until it answers.
func Start(name string) (*Tool, error) {
	starting.Lock()
	defer starting.Unlock()
	// Reading the directory makes go test discard its cached result when the tool's source changes.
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

// Call calls a method of the receiver that the tool has passed to [Serve]. reply may be nil. If the tool has crashed,
// the error includes its output.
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

// Close stops the tool and waits for it to exit.
func (t *Tool) Close() error {
	t.client.Close()
	if err := t.wait(); err != nil {
		return fmt.Errorf("tooltest: %s failed: %w\n%s", t.name, err, &t.stderr)
	}
	return nil
}

// Serve is the main loop of a tool. It serves the methods of receiver with net/rpc until standard input is closed.
func Serve(receiver any) error {
	server := rpc.NewServer()
	err := errors.Join(server.RegisterName(service, receiver), server.RegisterName(readiness, pinger{}))
	if err != nil {
		return err
	}
	server.ServeConn(pipes{os.Stdin, os.Stdout})
	return nil
}

// The names of the RPC services of each tool.
const service, readiness = "Tool", "Ready"

// A pinger answers the call by which Start checks that the tool is ready.
type pinger struct{}

func (pinger) Ping(bool, *bool) error { return nil }

// pipes is a connection made of one pipe for each direction.
type pipes struct {
	io.Reader
	io.WriteCloser
}
