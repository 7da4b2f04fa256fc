package upgradecmd

import (
	"errors"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// An invalid setting is refused before any request, with the expected format.
func TestWrongSettings(t *testing.T) {
	for _, c := range []struct {
		args []string
		env  map[string]string
		want string
	}{
		{args: []string{"--endpoint", "127.0.0.1:9111"}, want: "write https://127.0.0.1:9111"},
		{args: []string{"--endpoint", "localhost:9111"}, want: "write https://localhost:9111"},
		{args: []string{"--endpoint", "kvd.example.com"}, want: "write https://kvd.example.com"},
		{args: []string{"--endpoint", "https://m1:1,m2:1"}, want: "write https://m2:1"},
		{args: []string{"--endpoint", "ftp://m1:1"}, want: "such as https://127.0.0.1:8092"},
		{env: map[string]string{"LEADERLAST_ENDPOINTS": "m1:1 m2:1"}, want: "write https://m1:1"},
		{args: []string{"--timeout", "5"}, want: "--timeout 5 has no unit: write 5s or 5m"},
		{args: []string{"--timeout", "5 min"}, want: "is not a duration such as 90s, 10m or 2h"},
		{env: map[string]string{"LEADERLAST_TIMEOUT": "5"}, want: "the timeout 5 has no unit: write 5s or 5m"},
	} {
		r := run(t, setup{args: append([]string{"upgrade", "status"}, c.args...), env: c.env, script: "alone"})
		if text := strings.Join(strings.Fields(r.text()), " "); r.code != CodeUsage || !strings.Contains(text, c.want) {
			t.Errorf("want %q, have %s", c.want, text)
		}
	}
}

// Several servers may be given as one list.
func TestEndpointList(t *testing.T) {
	for _, list := range []string{"https://m1:1,https://m2:1/x", "https://m1:1, https://m2:1/x",
		"https://m1:1 https://m2:1/x"} {
		if got := strings.Join(endpointList([]string{list}), "|"); got != "https://m1:1|https://m2:1/x" {
			t.Errorf("%q: %s", list, got)
		}
	}
	for name, saved := range texttest.Saved(t, "https://m1:1\nhttps://m2:1/x") {
		if strings.HasPrefix(saved, "\ufeff") || !utf8.ValidString(saved) {
			continue // only files have a byte-order mark
		}
		if got := strings.Join(endpointList([]string{saved}), "|"); got != "https://m1:1|https://m2:1/x" {
			t.Errorf("%s: %q", name, got)
		}
	}
	if got := endpointList([]string{"https://m1:1/a,b"}); len(got) != 1 {
		t.Errorf("a path with a comma: %q", got)
	}
}

// The application's own commands report an invalid flag as the upgrade commands do.
func TestFlagError(t *testing.T) {
	root := &cobra.Command{Use: "provd", SilenceErrors: true, SilenceUsage: true, RunE: func(*cobra.Command,
		[]string) error {
		return nil
	}}
	root.SetFlagErrorFunc(FlagError)
	root.Flags().Duration("grace", time.Second, "")
	root.Flags().Int("limit", 1, "")
	root.Flags().Uint64("counter", 1, "")
	for flag, want := range map[string]string{
		"--grace=7":     "--grace 7 has no unit: write 7s or 7m",
		"--limit=x":     "--limit \"x\" is not a whole number such as 7",
		"--counter=2.5": "--counter \"2.5\" is not a whole number such as 7 (0 or more)",
	} {
		root.SetArgs([]string{flag})
		err := root.Execute()
		var exit *ExitError
		if !errors.As(err, &exit) || exit.Code != CodeUsage || err.Error() != want {
			t.Errorf("want %q, have %v", want, err)
		}
	}
}

// A wrong URL scheme is a usage error, and an expired --timeout reports the last connection error.
func TestConnectionErrorsAreExplained(t *testing.T) {
	no := &api.Refusal{Kind: api.Unsupported, Reason: httpapi.ReasonScheme}
	if code := codeOf(t.Context(), no); code != CodeUsage {
		t.Errorf("exit code %d for the wrong scheme", code)
	}
	listener := proctest.Listen(t)
	freeport.Release(listener)
	for _, args := range [][]string{{"--timeout", "1s"}, {}} {
		r := run(t, setup{args: append([]string{"upgrade", "status", "--endpoint", "http://" +
			listener.Addr().String()}, args...)})
		text := strings.Join(strings.Fields(r.text()), " ")
		if !strings.Contains(text, "the connection was refused") || !strings.Contains(text, "do check the address") {
			t.Errorf("%v: %s", args, r.text())
		}
	}
}

func TestTimeoutInDays(t *testing.T) {
	if r := run(t, setup{script: "cluster", args: upgradeWords("status --timeout 2d")}); r.code != CodeOK {
		t.Error(r.text())
	}
}
