package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/leaderlast/leaderlast/examples/internal/web"
)

// A store keeps keys and values in memory and in a file, to which every change
// is appended before it is answered.
type store struct {
	path   string
	format int // format of the file

	mu    sync.RWMutex
	data  map[string]string
	file  *os.File
	lines int // number of lines in the file
}

// change is one line of the file; a nil Value deletes.
type change struct {
	Key   string  `json:"key"`
	Value *string `json:"value"`
}

// openStore loads or creates the data file at path, which must have the given format.
func openStore(path string, format int) (*store, error) {
	if err := ensureFormat(path, format); err != nil {
		return nil, fmt.Errorf("open the data in %s: %w", filepath.Base(path), err)
	}

	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the data: %w", err)
	}

	s := &store{path: path, format: format, data: map[string]string{}, file: file}
	if err := s.load(); err != nil {
		file.Close()
		return nil, fmt.Errorf("read the data in %s: %w", filepath.Base(path), err)
	}
	return s, nil
}

// ensureFormat checks the format of the data file at path. If the file is missing, it writes the format's header.
func ensureFormat(path string, format int) error {
	stored, err := formatOf(path)
	if err != nil {
		return err
	}

	missing := stored == 0
	if !missing && stored != format {
		return wrongFormat(stored, format)
	}
	if missing && format > 1 { // format 1 has no header
		return web.WriteAtomic(path, header(format))
	}
	return nil
}

// load reads the file into memory, and leaves it ready for the next change.
func (s *store) load() error {
	end, lines, err := s.replay()
	if err != nil {
		return err
	}
	s.lines = lines

	// A last line that a crash has truncated was never acknowledged, so drop it.
	if err := s.file.Truncate(end); err != nil {
		return err
	}
	_, err = s.file.Seek(end, io.SeekStart)
	return err
}

// replay applies every complete line of the file. It returns the offset after the last one, and their number.
func (s *store) replay() (end int64, lines int, err error) {
	reader := bufio.NewReader(s.file)
	for {
		line, err := reader.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return end, lines, nil
		}
		if err != nil {
			return end, lines, err
		}

		var c change
		if err := json.Unmarshal(withoutTorn(line), &c); err != nil {
			return end, lines, fmt.Errorf("%w: at byte %d: %w", errUnreadable, end, err)
		}
		isHeader := lines == 0 && s.format != 1
		if !isHeader {
			s.apply(c)
		}

		end += int64(len(line))
		lines++
	}
}

// withoutTorn strips a partially written change from the start of line. Earlier versions left such fragments when the
// disk was full, and returned an error to the client.
func withoutTorn(line []byte) []byte {
	// This matches only the start of a change: inside a JSON string, the quotes would be escaped.
	last := bytes.LastIndex(line, []byte(`{"key":`))
	if last <= 0 {
		return line
	}

	// Several writes in a row may have failed.
	fragment := withoutTorn(line[:last])
	if isTorn(fragment) {
		return line[last:]
	}
	return line
}

// isTorn reports whether fragment is a change that was cut short, or that lacks only its newline.
func isTorn(fragment []byte) bool {
	err := json.NewDecoder(bytes.NewReader(fragment)).Decode(new(change))
	if err == io.ErrUnexpectedEOF {
		return true
	}
	return bytes.HasSuffix(fragment, []byte("}")) && json.Valid(fragment)
}

// snapshot returns the content of a data file with one line for each key.
func (s *store) snapshot() string {
	var b strings.Builder
	b.WriteString(header(s.format))
	lines := json.NewEncoder(&b)
	for key, value := range s.data {
		_ = lines.Encode(change{Key: key, Value: &value}) // cannot fail: it writes strings to memory
	}
	return b.String()
}

// compactAbove is the number of lines up to which compaction is not worthwhile.
const compactAbove = 100

// compact replaces the file by a snapshot if most of it is history, so that the next start
// is short. The store is as usable after an error as before.
func (s *store) compact() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.lines <= max(compactAbove, 2*len(s.data)) {
		return nil
	}

	dir, err := os.Open(filepath.Dir(s.path))
	if err != nil {
		return err
	}
	defer dir.Close()

	next, err := os.OpenFile(s.path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := s.installSnapshot(next); err != nil {
		return errors.Join(err, next.Close(), os.Remove(next.Name()))
	}

	s.file.Close() // next has all current data
	s.file = next
	s.lines = len(s.data)

	// Otherwise a power loss could restore the old file, without later changes.
	return dir.Sync()
}

// installSnapshot writes a snapshot to file, and renames that to the data file. The caller holds s.mu.
func (s *store) installSnapshot(file *os.File) error {
	_, writeErr := file.WriteString(s.snapshot())
	if err := errors.Join(writeErr, file.Sync()); err != nil {
		return err
	}
	return os.Rename(file.Name(), s.path)
}

func (s *store) apply(c change) {
	if c.Value == nil {
		delete(s.data, c.Key)
		return
	}
	s.data[c.Key] = *c.Value
}

func (s *store) get(key string) (string, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	v, ok := s.data[key]
	return v, ok
}

func (s *store) len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.data)
}

// errNotText rejects invalid UTF-8, which JSON encoding would alter.
var errNotText = errors.New("keys and values are text in UTF-8: encode other bytes, in base64 for example")

// put appends c to the file, and then applies it.
func (s *store) put(c change) error {
	if !utf8.ValidString(c.Key) {
		return errNotText
	}
	if c.Value != nil && !utf8.ValidString(*c.Value) {
		return errNotText
	}
	line, err := json.Marshal(c)
	if err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if n, err := s.file.Write(append(line, '\n')); err != nil {
		// Remove any partial write, as on a full disk, so that it does not corrupt the next line.
		if end, err := s.file.Seek(-int64(n), io.SeekCurrent); err == nil {
			_ = s.file.Truncate(end) // if this fails, the next line overwrites that part
		}
		return fmt.Errorf("write the data: %w", err)
	}

	s.apply(c)
	s.lines++
	return nil
}

// reopen reloads the data file after close, including any changes by another process.
func (s *store) reopen() error {
	fresh, err := openStore(s.path, s.format)
	if err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.data = fresh.data
	s.file = fresh.file
	s.lines = fresh.lines
	return nil
}

// close syncs and closes the data file.
func (s *store) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = 0 // prevents compaction, since another process may now own the file
	return errors.Join(s.file.Sync(), s.file.Close())
}
