package features

import (
	"bytes"
	"io"
	"os"
	"strings"
)

// A Binary is a file that cannot or must not be started yet, so its methods search it. Compression hides what they look
// for.
type Binary struct {
	Path string
	Open func() (io.ReadCloser, error) // replaces Path, for a file in an archive
}

// Library returns the library version with which b was built, or "" if it states none.
func (b Binary) Library() (number string, err error) {
	_, err = b.scan(maxLabel, func(window []byte) bool {
		number = findNumber(window)
		return number != ""
	})
	return number, err
}

// AnswersProbe reports whether b may be probed. Any other file would run as if it were started without arguments.
func (b Binary) AnswersProbe() (bool, error) {
	// The string is computed. A constant would also end up in a binary that links this package, but answers no probe.
	return b.contains(strings.ToUpper("leaderlast_probe"))
}

// IsPlainGo reports whether b is a Go binary that is neither compressed nor obfuscated.
func (b Binary) IsPlainGo() (bool, error) {
	// The string is computed, because a constant would be in every binary with this library, obfuscated or not.
	return b.contains(strings.ToLower("\nBUILD\t-COMPILER=GC\n"))
}

// BuiltFor reports whether Go's build settings in b name the operating system goos. The string is assembled here,
// because as a constant it would be in the binaries for all systems.
func (b Binary) BuiltFor(goos string) (bool, error) {
	return b.contains("\nbuild\tGOOS=" + goos + "\n")
}

// contains reports whether the file of b contains text.
func (b Binary) contains(text string) (bool, error) {
	return b.scan(len(text), func(window []byte) bool { return bytes.Contains(window, []byte(text)) })
}

// scan passes the file of b to match in pieces, and reports whether match has accepted one. The pieces overlap, so that
// every string of up to longest bytes is whole in one of them.
func (b Binary) scan(longest int, match func(window []byte) bool) (bool, error) {
	r, err := b.open()
	if err != nil {
		return false, err
	}
	defer r.Close()

	buf := make([]byte, 256<<10)
	kept := 0 // bytes carried over from the previous read, which may end in the middle of a string
	for {
		n, err := r.Read(buf[kept:])
		window := buf[:kept+n]
		if match(window) {
			return true, nil
		}
		if err == io.EOF {
			return false, nil
		}
		if err != nil {
			return false, err
		}

		tail := window[max(0, len(window)-longest+1):]
		kept = copy(buf, tail)
	}
}

// open opens the file of b.
func (b Binary) open() (io.ReadCloser, error) {
	if b.Open != nil {
		return b.Open()
	}
	return os.Open(b.Path)
}
