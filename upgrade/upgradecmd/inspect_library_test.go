package upgradecmd

import (
	"os"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/features"
)

func writeBuiltWith(t *testing.T, path, library string) {
	t.Helper()
	text := answers("provd", "4.12.0") + "# leaderlast(" + library + ")\n"
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestInspectShowsTheLibraryVersion(t *testing.T) {
	buildDir(t)
	writeBuiltWith(t, "bin/linux/amd64/provd", features.LibraryVersion)
	writeBuiltWith(t, "older", features.OldestLibrary)
	command(t, CodeOK, "pack", "--version", "4.12.0", "--counter", "57", "--out", "a.zip", "bin/")

	const current = "library version " + features.LibraryVersion + "."
	tests := []struct {
		args     string
		wantCode int
		wantText string
	}{
		{args: "a.zip", wantCode: CodeOK, wantText: current},
		{args: "-o json a.zip", wantCode: CodeOK, wantText: `"library_versions"`},
		{args: "--binary bin/linux/amd64/provd", wantCode: CodeOK, wantText: current},
		{args: "--binary older", wantCode: CodeOK, wantText: "library version " + features.OldestLibrary + "."},
		{args: "--binary bin/linux/amd64/provctl", wantCode: CodeError, wantText: "shows no library version"},
		{args: "--binary missing", wantCode: CodeError, wantText: "no such file"},
		{args: "--binary bin", wantCode: CodeUsage, wantText: "not a regular file"},

		// Exit code 0 must not suggest that servers accept a bare binary, or that its signature was verified.
		{args: "older", wantCode: CodeRefused, wantText: "archive"},
		{args: "--binary --pub release.pub older", wantCode: CodeUsage, wantText: "--pub"},
	}
	for _, test := range tests {
		text := command(t, test.wantCode, strings.Fields("inspect "+test.args)...).text()
		if _, output, _ := strings.Cut(text, "\n"); !strings.Contains(output, test.wantText) {
			t.Errorf("the output lacks %q:\n%s", test.wantText, text)
		}
	}
}
