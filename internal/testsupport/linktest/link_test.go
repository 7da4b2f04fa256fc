package linktest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Each binary prints its own values, with no remains of another's.
func TestWrite(t *testing.T) {
	dir := t.TempDir()
	source := filepath.Join(dir, "main.go")
	if err := os.WriteFile(source, []byte(`package main

import "os"

var a, b = "1", "2"

func main() { os.Stdout.WriteString(a + "|" + b) }
`), 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := Link(source, nil, "main.a", "main.b")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Link(source, nil, "main.missing"); err == nil && p.text != nil {
		t.Error("a variable that does not exist was found")
	}
	again := *p
	again.text = nil // as on a system without ELF
	long := "a text that has exactly 32 bytes"
	for _, c := range []struct {
		p          *Binary
		a, b, want string
	}{{p, "x", "", "x|"}, {p, long, "yy", long + "|yy"}, {p, "", "zzz", "|zzz"}, {&again, "x", "yy", "x|yy"}} {
		path := filepath.Join(dir, "bin", "program")
		if err := c.p.Write(path, map[string]string{"main.a": c.a, "main.b": c.b}); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(path).Output(); err != nil || string(out) != c.want {
			t.Errorf("%q and %q: it says %q: %v", c.a, c.b, out, err)
		}
	}
	if err := p.Write(filepath.Join(dir, "long"), map[string]string{"main.a": long + "."}); err == nil {
		t.Error("what has no room is cut off")
	}
}
