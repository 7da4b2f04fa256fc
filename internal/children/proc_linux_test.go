package children_test

import (
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/children"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

func TestOf(t *testing.T) {
	cmd := exec.Command("sleep", "600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()

	findsChild := func(t *testing.T) {
		if got := children.Of(os.Getpid()); !slices.Equal(got, []int{cmd.Process.Pid}) {
			t.Errorf("the children are %v, want %d", got, cmd.Process.Pid)
		}
	}
	t.Run("with lists", findsChild)
	t.Run("without lists", func(t *testing.T) {
		hosttest.Hide(t, "/proc/self/task")
		findsChild(t)
	})
}

func TestList(t *testing.T) {
	if got := children.List(); len(got) > 0 {
		t.Fatalf("the children are %v, want none", got)
	}

	cmd := exec.Command("sleep", "600")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	if got := children.List(); len(got) != 1 || got[0].PID != cmd.Process.Pid {
		t.Errorf("the children are %v, want %d", got, cmd.Process.Pid)
	}
}
