package upgradecmd

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

var keyID = regexp.MustCompile(`\b[0-9A-F]{16}\b`)

// goldens are all recorded outputs by name.
func goldens(t *testing.T) map[string]string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(here, "testdata", "golden", "*.txt"))
	if err != nil || len(files) < 50 {
		t.Fatalf("%d golden files, %v", len(files), err)
	}
	texts := map[string]string{}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		texts[filepath.Base(file)] = string(data)
	}
	return texts
}

// All characters are one column wide everywhere: East Asian width neutral or
// narrow. That is ASCII and the two signs.
func TestWidths(t *testing.T) {
	for name, text := range goldens(t) {
		for i, line := range strings.Split(text, "\n") {
			for _, r := range line {
				if (r < ' ' || r > '~') && r != '✓' && r != '✗' {
					t.Errorf("%s, line %d: %q", name, i+1, r)
				}
			}
			limit := 80
			if strings.Contains(name, "wide") || strings.Contains(name, "120") {
				limit = 120
			}
			stdout := !strings.Contains(text, "-- stdout") && !strings.Contains(text, "-- stderr")
			if stdout && term.Width(line) > limit && !strings.HasPrefix(line, "$ ") {
				t.Errorf("%s, line %d: %d columns", name, i+1, term.Width(line))
			}
		}
	}
}

// Suggested commands repeat the connection flags.
func TestHintFlags(t *testing.T) {
	dir := t.TempDir()
	token := filepath.Join(dir, "my token")
	if err := os.WriteFile(token, []byte("s3cret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := run(t, setup{script: "alone-staged", width: 300, args: []string{"upgrade", "status", "--endpoint", "https://10.0.0.11:8092", "--token-file", token}})
	want := "provd upgrade start --endpoint https://10.0.0.11:8092 --token-file '" + token +
		"'    # start the upgrade, if they pass"
	if text := r.text(); r.code != CodeOK || !strings.Contains(text, want) {
		t.Errorf("exit code %d, want %s in\n%s", r.code, want, text)
	}
	if len(r.server.tokens) == 0 || r.server.tokens[0] != "Bearer s3cret" {
		t.Errorf("the server got %q", r.server.tokens)
	}
	if err := os.Chmod(token, 0o640); err != nil {
		t.Fatal(err)
	}
	r = run(t, setup{script: "alone-staged", width: 120, args: []string{"upgrade", "status", "--token-file", token}})
	if text := r.text(); r.code != CodeError || !strings.Contains(text, "others may read it, mode 0640") || strings.Contains(text, "s3cret") {
		t.Errorf("exit code %d\n%s", r.code, text)
	}
}

// Flags override the environment, which overrides the application's defaults.
func TestEnvironment(t *testing.T) {
	env := map[string]string{"PROVD_OUTPUT": "json", "PROVD_ENDPOINTS": "https://10.0.0.12:8092  https://10.0.0.13:8092", "PROVD_TIMEOUT": "1h"}
	prefix := func(c *Config) { c.EnvPrefix = "PROVD_" }
	r := run(t, setup{script: "cluster-working", env: env, config: prefix, args: []string{"upgrade", "status"}})
	if out := r.out.String(); !strings.HasPrefix(out, "{") || !strings.Contains(out, `"observed_by": "m2"`) {
		t.Errorf("the environment does not count:\n%s", out)
	}
	r = run(t, setup{script: "cluster-working", env: env, config: prefix, args: []string{"upgrade", "status", "-o", "text", "--endpoint", "https://10.0.0.13:8092"}})
	if out := r.out.String(); !strings.HasPrefix(out, "status=working") {
		t.Errorf("the flag does not go before the environment:\n%s", out)
	}
	for name, value := range map[string]string{"PROVD_OUTPUT": "yaml", "PROVD_PROGRESS": "loud", "PROVD_TIMEOUT": "soon"} {
		r = run(t, setup{script: "cluster-working", env: map[string]string{name: value}, config: prefix, args: []string{"upgrade", "status"}})
		if r.code != CodeUsage || !strings.Contains(r.err.String(), value) {
			t.Errorf("%s=%s: exit code %d\n%s", name, value, r.code, r.text())
		}
	}
	bare := func(c *Config) { c.EnvPrefix = "PROVD" }
	r = run(t, setup{script: "cluster-working", env: map[string]string{"PROVD_OUTPUT": "json"}, config: bare, args: []string{"upgrade", "status"}})
	if out := r.out.String(); !strings.HasPrefix(out, "{") {
		t.Errorf("PROVD_OUTPUT does not count for the prefix PROVD:\n%s", out)
	}
	r = run(t, setup{script: "cluster-working", env: map[string]string{"OUTPUT": "json"}, args: []string{"upgrade", "status"}})
	if out := r.out.String(); strings.HasPrefix(out, "{") {
		t.Error("a variable without a prefix counts")
	}
	none := func(c *Config) { c.Endpoints = nil }
	r = run(t, setup{script: "cluster-working", config: none, args: []string{"upgrade", "status"}})
	if r.code != CodeUsage || !strings.Contains(r.err.String(), "LEADERLAST_ENDPOINTS") {
		t.Errorf("without an endpoint: exit code %d\n%s", r.code, r.text())
	}
}

// Every command has a use, a short and a long text, and every flag an explanation.
func TestHelp(t *testing.T) {
	group := New(Config{})
	for _, cmd := range append(group.Commands(), group) {
		if cmd.Short == "" || cmd.Long == "" || cmd.RunE == nil {
			t.Errorf("%s lacks a text", cmd.Name())
		}
		for line := range strings.SplitSeq(cmd.Long, "\n") {
			if len(line) > 80 {
				t.Errorf("%s: a line of %d columns: %s", cmd.Name(), len(line), line)
			}
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Usage == "" {
				t.Errorf("%s --%s lacks a text", cmd.Name(), f.Name)
			}
		})
	}
}
