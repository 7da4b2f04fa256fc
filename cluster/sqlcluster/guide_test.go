package sqlcluster_test

import (
	"os"
	"strings"
	"testing"
)

func TestGuideBeginsWithTheExample(t *testing.T) {
	example := between(t, "example_test.go", "func Example() {\n", "\n}\n")
	want := "func main() {\n" + example + "\n}"
	if got := between(t, "../../docs/guides/fleet.md", "```go\n", "\n```"); got != want {
		t.Errorf("the first Go code in docs/guides/fleet.md must be:\n%s", want)
	}
}

// between returns the text of a file from the first begin to the next end.
func between(t *testing.T, file, begin, end string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	_, rest, _ := strings.Cut(strings.ReplaceAll(string(data), "\r\n", "\n"), begin)
	text, _, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("%s has nothing between %q and %q", file, begin, end)
	}
	return text
}
