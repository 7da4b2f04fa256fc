package systemdtest

import (
	"os"
	"strings"
	"testing"
)

// Unit extracts a systemd unit from the Markdown file page: the ini block whose first line is "# name".
func Unit(t testing.TB, page, name string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, unit, found := strings.Cut(string(text), "```ini\n# "+name+"\n")
	if !found {
		t.Fatalf("%s has no unit %s", page, name)
	}
	unit, _, _ = strings.Cut(unit, "```")
	return unit
}
