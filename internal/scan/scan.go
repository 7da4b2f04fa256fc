// Package scan searches files for a string. It detects the features of a binary without running it.
package scan

import (
	"bytes"
	"io"
	"os"
)

// File reports whether the file at path contains text. It returns false if the file cannot be read, and does not look
// inside a compressed binary.
func File(path, text string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	found, _ := Contains(f, text)
	return found
}

// Contains reports whether r contains text.
func Contains(r io.Reader, text string) (bool, error) {
	buf := make([]byte, 256<<10)
	kept := 0 // bytes carried over from the previous read, which may end in the middle of text
	for {
		n, err := r.Read(buf[kept:])
		if bytes.Contains(buf[:kept+n], []byte(text)) {
			return true, nil
		}
		if err == io.EOF {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		end := buf[:kept+n]
		kept = copy(buf, end[max(0, len(end)-len(text)+1):])
	}
}
