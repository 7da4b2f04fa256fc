package archive_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/archivertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// Library version 0.7.0 accepts only a narrow subset of zip and tar. It reads whatever Pack, Sign and Repack write,
// even from an archive that it refuses. Its own Sign then writes the same bytes as the current one.
func TestOldestLibraryReadsWhatIsWritten(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	verify := committest.BuildWith(t, t.TempDir(), committest.Oldest, "testdata/verify.go")
	key := newKey(t)

	inputs := acceptedArchives(t)
	var written []archiveCase
	for _, input := range inputs {
		written = append(written,
			archiveCase{name: input.name + ", repacked", b: repack(t, input.b)},
			archiveCase{name: input.name + ", signed", b: sign(t, input.b, key, "")})
	}
	for _, format := range []archive.Format{archive.Zip, archive.TarGzip} {
		for _, stored := range []bool{false, true} {
			packed, _ := pack(t, packConfig(t, format, stored))
			name := fmt.Sprintf("packed as %s, stored %v", format, stored)
			written = append(written, archiveCase{name: name, b: packed})
		}
	}

	for i, got := range verifyWith(t, verify, key, written) {
		if want := archive.DigestOf(sign(t, written[i].b, key, "")); got != string(want) {
			t.Errorf("%s: got %q, want %q", written[i].name, got, want)
		}
	}

	isRefusal := func(result string) bool { return strings.HasPrefix(result, "refused") }
	if !slices.ContainsFunc(verifyWith(t, verify, key, inputs), isRefusal) {
		t.Error("that version accepts every input, so the test shows nothing")
	}
}

// acceptedArchives returns the odd archives that Check accepts, and a release as each known tool repacks it.
func acceptedArchives(t *testing.T) []archiveCase {
	isRefused := func(c archiveCase) bool { return c.reason != "" }
	cases := slices.DeleteFunc(slices.Concat(zipCases(), tarCases(t)), isRefused)

	release := publish(t)
	for name, tool := range archivertest.Tools {
		cases = append(cases,
			archiveCase{name: name, b: tool(t, release.files)},
			archiveCase{name: name + " with a folder", b: tool(t, release.within("My Release"))})
	}
	return cases
}

// verifyWith runs the command testdata/verify.go at the path verify, and returns its line for each archive.
func verifyWith(t *testing.T, verify string, key archive.PrivateKey, archives []archiveCase) []string {
	t.Helper()
	secret, err := key.Text("")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), verify)
	cmd.Env = append(cmd.Environ(), "KEY="+secret)

	dir := t.TempDir()
	for i, c := range archives {
		path := filepath.Join(dir, fmt.Sprint(i))
		writeFile(t, path, c.b)
		cmd.Args = append(cmd.Args, path)
	}

	out, err := cmd.CombinedOutput()
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(lines) != len(archives) {
		t.Fatalf("%v:\n%s", err, out)
	}
	return lines
}
