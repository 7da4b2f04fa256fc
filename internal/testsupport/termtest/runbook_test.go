package termtest

import (
	"os"
	"path/filepath"
	"testing"
)

type failures struct {
	testing.TB
	n int
}

func (f *failures) Errorf(string, ...any) { f.n++ }

func TestRunbook(t *testing.T) {
	const page = "a\n<!-- screen: hang -->\n```\nm2: away for 1m 13s. 1.0.0 is back at 19:35:31.\n```\nz\n"
	r := Runbook{Path: filepath.Join(t.TempDir(), "page.md")}
	if err := os.WriteFile(r.Path, []byte(page), 0o644); err != nil {
		t.Fatal(err)
	}
	fails := func(name, output string) bool {
		f := &failures{TB: t}
		r.Check(f, name, "above\n"+output+"\nbelow\n", "away", "away")
		return f.n > 0
	}
	const same, other = "m3: away for 16s. 1.0.0 is back\n  at 07:00:00.", "m2: away for 1m 13s. 1.1.0 is back at 19:35:31."
	if fails("hang", same) || !fails("hang", other) || !fails("hang", "m2: gone") || !fails("dies", same) {
		t.Error("it does not tell another screen from the same one at another time")
	}
	r.Update = true
	fails("hang", other)
	if got, _ := os.ReadFile(r.Path); string(got) != "a\n<!-- screen: hang -->\n```\n"+other+"\n```\nz\n" {
		t.Errorf("after an update:\n%s", got)
	}
}
