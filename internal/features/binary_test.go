package features

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func TestLibraryOfAFile(t *testing.T) {
	tests := []struct{ name, content, want string }{
		{name: "a number after a stray prefix", content: "leaderlast(x leaderlast(0.9.1)0", want: "0.9.1"},
		{name: "no number", content: "leaderlast(", want: ""},
		{name: "compressed", content: "\x00\x01", want: ""},
	}
	for _, test := range tests {
		binary := Binary{Open: func() (io.ReadCloser, error) {
			return io.NopCloser(iotest.OneByteReader(strings.NewReader(test.content))), nil
		}}

		if got, err := binary.Library(); got != test.want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", test.name, got, err, test.want)
		}
	}
}

func TestLibraryOfAMissingFile(t *testing.T) {
	got, err := Binary{Path: filepath.Join(t.TempDir(), "server")}.Library()
	if got != "" || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %q, %v; want fs.ErrNotExist", got, err)
	}
}

// This test binary links the search, but answers no probe.
func TestSearchDoesNotMarkItsOwnBinaryForProbes(t *testing.T) {
	if got, err := (Binary{Path: os.Args[0]}).AnswersProbe(); got || err != nil {
		t.Errorf("got %v, %v; want false", got, err)
	}
}

// Every binary with this library would otherwise count as a plain Go binary, even after obfuscation.
func TestBuildSettingsMarkerIsNoConstant(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(self)
	if err != nil {
		t.Fatal(err)
	}

	// The build settings are followed by further ones, and a constant is not.
	marker := strings.ToLower("\nBUILD\t-COMPILER=GC\n")
	all := strings.Count(string(content), marker)
	inSettings := strings.Count(string(content), marker+"build\t")
	if all != inSettings {
		t.Errorf("the marker occurs %d times, but only %d times in the build settings", all, inSettings)
	}
}
