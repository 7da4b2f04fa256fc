package raftnode_test

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// The code that docs/reference/cluster-setups.md shows for raftnode is the body of Example, which is compiled.
func TestManual(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/reference/cluster-setups.md")
	example, err2 := os.ReadFile("example_test.go")
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	between := func(text, from, to string) string {
		_, rest, found := strings.Cut(text, from)
		if !found {
			t.Fatalf("there is no %q", from)
		}
		inside, _, _ := strings.Cut(rest, to)
		return inside
	}
	section := between(string(manual), "\n## With raftnode\n", "\n## ")
	shown := between(section, "```go\n", "```")
	want := "func main() {\n" + between(string(example), "\nfunc Example() {\n", "\n}\n") + "\n}\n"
	if shown != want {
		t.Errorf("docs/reference/cluster-setups.md must show under \"With raftnode\":\n%s", want)
	}
}
