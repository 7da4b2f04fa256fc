package systemdtest

import (
	"os"
	"strings"
	"testing"
)

// Unit is one of the units that a page of the docs shows, by the name in its first line.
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
