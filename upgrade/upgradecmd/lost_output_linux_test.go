package upgradecmd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// Only a write to the real stdout or stderr raises SIGPIPE, so the commands run in a copy of the test binary.
func TestCommandsOutliveTheirReader(t *testing.T) {
	const variable = "UPGRADECMD_TEST_COMMAND"
	if line := os.Getenv(variable); line != "" {
		root := New(Config{Product: "kvd"})
		root.SetArgs(strings.Fields(line))
		os.Exit(ExitCode(root.Execute()))
	}

	runUnread := func(line string) syscall.WaitStatus {
		reader, writer, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		reader.Close()
		defer writer.Close()

		cmd := exec.Command(os.Args[0], "-test.run=^TestCommandsOutliveTheirReader$")
		cmd.Env = append(os.Environ(), variable+"="+line)
		cmd.Stdout = writer
		cmd.Stderr = writer
		if err := cmd.Run(); cmd.ProcessState == nil {
			t.Fatal(err)
		}
		return cmd.ProcessState.Sys().(syscall.WaitStatus)
	}

	for line, want := range map[string]int{
		"keygen --no-password --out " + filepath.Join(t.TempDir(), "release"): CodeOK,
		"drain m1 m2": CodeUsage,
	} {
		if got := runUnread(line); got.ExitStatus() != want {
			t.Errorf("%s: exit code %d and signal %v, want code %d", line, got.ExitStatus(), got.Signal(), want)
		}
	}
	if got := runUnread("status"); got.Signal() != syscall.SIGPIPE {
		t.Errorf("status: exit code %d, want SIGPIPE", got.ExitStatus())
	}
}
