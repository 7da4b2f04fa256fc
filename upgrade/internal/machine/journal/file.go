package journal

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// Load reads the journal of the binary p. It returns the zero Journal if there is no file. On error it returns a
// journal with Broken set, which cannot be saved.
func Load(p binfile.Program) (Journal, error) {
	j, err := load(p)
	if err != nil {
		return Journal{Broken: err}, err
	}
	return j, nil
}

// load reads and decodes the journal file of p. A missing file is not an error.
func load(p binfile.Program) (Journal, error) {
	path := binfile.JournalPath(p)
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) { // the journal may predate binfile.StateDir
		path = binfile.DefaultJournalPath(p)
		info, err = os.Lstat(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return Journal{}, nil
	}

	const advice = "move it away and start the server again; older and unsigned releases are then no longer refused"
	if err == nil && !info.Mode().IsRegular() {
		return Journal{}, fmt.Errorf("upgrade: journal %s is not a regular file but %v; %s: %w",
			path, info.Mode().Type(), advice, fs.ErrInvalid)
	}

	data, err := os.ReadFile(path)
	if err != nil {
		return Journal{}, fmt.Errorf("upgrade: journal: %w", err)
	}
	j, err := decode(data)
	if err != nil {
		return Journal{}, fmt.Errorf("upgrade: journal %s is damaged; %s: %w", path, advice, err)
	}
	return j, nil
}

// Save durably writes j as the journal of p. It fails if j is Broken.
func (j Journal) Save(p binfile.Program) error {
	if j.Broken != nil {
		return j.Broken
	}

	data, err := j.encode()
	if err == nil {
		err = j.write(p, data)
	}
	if err != nil {
		return fmt.Errorf("upgrade: journal: %w", err)
	}
	return nil
}

// encode returns the content of the journal file. While a rollback may become necessary, it adds padding, so that the
// failure can be recorded without growing the file.
func (j Journal) encode() ([]byte, error) {
	data, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}
	data = append(data, '\n')
	if !j.InFlight() {
		return data, nil
	}

	size := len(data) - j.baselineBytes() // a large baseline must not use up the padding
	padding := bytes.Repeat([]byte{' '}, paddedSize-size%paddedSize)
	return append(data, padding...), nil
}
