package publish

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/leaderlast/leaderlast/internal/plaintext"
)

const maxTextFile = 16 << 20 // bytes

// ReadText reads a text file or pipe, and normalizes its encoding and line endings.
func ReadText(path string) (text string, err error) {
	err = withFile(path, func(f *os.File, _ int64) error {
		data, err := io.ReadAll(io.LimitReader(f, maxTextFile+1))
		if len(data) > maxTextFile {
			return fmt.Errorf("%s has more than %d MiB: %w", path, maxTextFile>>20, fs.ErrInvalid)
		}
		text = string(plaintext.Unix(data))
		if strings.Contains(text, "\x00") {
			return fmt.Errorf("%s is not plain text, so save it as UTF-8: %w", path, fs.ErrInvalid)
		}
		return err
	})
	return text, err
}
