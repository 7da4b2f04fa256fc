package upgradecmd

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

// pack rejects binaries that every server would refuse, and notes likely mistakes.
func TestPackProbesBinaries(t *testing.T) {
	here := "bin/" + runtime.GOOS + "/" + runtime.GOARCH + "/"
	hosttest.Needs(t, runtime.GOOS != "windows", "a shell that runs programs of text")
	elsewhere := "bin/linux/s390x/"
	provd, good := here+"provd", answers("provd", "4.12.0")
	for name, c := range map[string]struct {
		files   map[string]string
		version string
		flags   []string
		code    int
		want    string // "" is no note
	}{
		"all is well": {files: map[string]string{provd: good, here + "provctl": "#!/bin/sh\nexit 1\n"}},
		"forgotten ldflags": {files: map[string]string{provd: answers("provd", "0.0.0-dev")},
			code: CodeUsage, want: "-ldflags '-X main.version=4.12.0'"},
		"a tag with its v": {files: map[string]string{provd: good},
			version: "v4.12.0", want: "the version is 4.12.0, as the binary reports"},
		"another product": {files: map[string]string{provd: answers("kvd", "4.12.0")},
			code: CodeUsage, want: "--product kvd"},
		"over": {files: map[string]string{provd: good},
			flags: []string{"--expires", "2026-01-01"}, code: CodeUsage, want: "is in the past"},
		"no binary": {files: map[string]string{provd: "<html>log in</html>"},
			code: CodeRefused, want: "does not run on"},
		"none elsewhere": {files: map[string]string{provd: good, elsewhere + "provd": "\x7fELF"},
			code: CodeRefused, want: "does not run on linux/s390x"},
		"two builds": {files: map[string]string{provd: good, here + "provd-4.11.0": good},
			want: "there are two builds for"},
		"the name of download": {files: map[string]string{elsewhere + "provd-linux-s390x": s390x},
			want: "pack it as bin/linux/s390x/provd=FILE"},
		"another name": {files: map[string]string{elsewhere + "server": s390x},
			want: "servers look for provd, and use server only if"},
		"unreadable": {files: map[string]string{provd: "#!/bin/sh\ntouch \"$0.started\"\n"},
			want: "note provd was not probed: it is compressed"},
		"without Probe": {files: map[string]string{provd: "#!/bin/sh\ntouch \"$0.started\"\nbuild\t-compiler=gc\n"},
			want: "warning: provd was not probed: its main does not seem to call httpserver.New"},
		"dies": {files: map[string]string{provd: "#!/bin/sh\n# LEADERLAST_PROBE\necho no release.pub >&2\nexit 1\n"},
			want: "warning: provd failed the version probe: " +
				"the new binary fails with exit status 1; last words \"no release.pub\". Servers reject the archive"},
		"has nothing to say": {files: map[string]string{provd: "#!/bin/sh\n# LEADERLAST_PROBE\n"},
			want: "warning: provd failed the version probe"},
		"needs what is not here": {
			files: map[string]string{provd: "#!/bin/sh\n# LEADERLAST_PROBE\necho no such library >&2\nexit 127\n"},
			want:  "note provd could not be probed on this machine"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv("TMPDIR", t.TempDir())
			for name, text := range c.files {
				save(t, name, text) // not executable, as a download
			}
			version := "4.12.0"
			if c.version != "" {
				version = c.version
			}
			args := append([]string{"pack", "--version", version, "--counter", "57", "--out", "a.zip", "."}, c.flags...)
			r := command(t, c.code, args...)
			text := strings.Join(strings.Fields(r.text()), " ")
			if !strings.Contains(text, c.want) ||
				c.want == "" && (strings.Contains(text, " note ") || strings.Contains(text, "warning:")) {
				t.Errorf("want %q:\n%s", c.want, r.text())
			}
			if _, err := os.Stat("a.zip"); (err == nil) != (c.code == CodeOK) {
				t.Errorf("exit code %d, and the archive: %v", r.code, err)
			}
			if started, _ := filepath.Glob(os.TempDir() + "/pack-*"); len(started) > 0 {
				t.Errorf("left behind, or started without a question: %v", started)
			}
		})
	}
	t.Run("the version of the binary is packed", func(t *testing.T) {
		t.Chdir(t.TempDir())
		save(t, here+"provd", answers("provd", "4.12.0"))
		command(t, CodeOK, "pack", "--version", "v4.12.0", "--counter", "57", "--out", "a.zip", ".")
		if r := command(t, CodeOK, "inspect", "a.zip"); !strings.Contains(r.text(), "provd 4.12.0") {
			t.Error(r.text())
		}
	})
}
