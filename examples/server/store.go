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

// openStore loads or creates the data file at path, which must have the given format. A last line truncated by a crash
// was never acknowledged, and is dropped.
func openStore(path string, format int) (*store, error) {
	stored, err := formatOf(path)
	if err == nil && stored != format && stored != 0 {
		err = fmt.Errorf("%w: they are of format %d, and this version reads format %d", errUnreadable, stored, format)
	}
	s := &store{path: path, format: format, data: map[string]string{}}
	if err == nil && stored == 0 && format > 1 {
		err = web.WriteAtomic(path, header(format))
	}
	if err != nil {
		return nil, fmt.Errorf("open the data in %s: %w", filepath.Base(path), err)
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the data: %w", err)
	}
	s.file = f
	good, lines, err := s.replay()
	s.lines = lines
	if err == nil {
		err = f.Truncate(good)
	}
	if err == nil {
		_, err = f.Seek(good, io.SeekStart)
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("read the data in %s: %w", filepath.Base(path), err)
	}
	return s, nil
}

// replay applies every complete line of the file. It returns the offset after the last one, and their number.
func (s *store) replay() (good int64, lines int, err error) {
	r := bufio.NewReader(s.file)
	for {
		line, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return good, lines, nil
		}
		if err != nil {
			return good, lines, err
		}
		var c change
		if err := json.Unmarshal(withoutTorn(line), &c); err != nil {
			return good, lines, fmt.Errorf("%w: at byte %d: %w", errUnreadable, good, err)
		}
		if lines > 0 || s.format == 1 { // else it is the header
			s.apply(c)
		}
		good += int64(len(line))
		lines++
	}
}

// withoutTorn strips a partially written change from the start of line. Earlier versions left such fragments when the
// disk was full, and returned an error to the client.
func withoutTorn(line []byte) []byte {
	at := bytes.LastIndex(line, []byte(`{"key":`)) // inside a JSON string, the quotes would be escaped
	if at <= 0 {
		return line
	}
	torn := withoutTorn(line[:at])
	if json.NewDecoder(bytes.NewReader(torn)).Decode(new(change)) == io.ErrUnexpectedEOF ||
		bytes.HasSuffix(torn, []byte("}")) && json.Valid(torn) {
		return line[at:]
	}
	return line
}

// snapshot returns the content of a data file with one line for each key.
func (s *store) snapshot() string {
	var b strings.Builder
	b.WriteString(header(s.format))
	lines := json.NewEncoder(&b)
	for key, value := range s.data {
		_ = lines.Encode(change{key, &value}) // cannot fail: it writes strings to memory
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
	f, err := os.OpenFile(s.path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(s.snapshot())
	if err = errors.Join(err, f.Sync()); err == nil {
		err = os.Rename(f.Name(), s.path)
	}
	if err != nil {
		return errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	s.file.Close() // f has all current data
	s.file = f
	s.lines = len(s.data)
	return dir.Sync() // otherwise a power loss could restore the old file, without later changes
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

func (s *store) put(c change) error {
	if !utf8.ValidString(c.Key) || c.Value != nil && !utf8.ValidString(*c.Value) {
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
	now, err := openStore(s.path, s.format)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data = now.data
	s.file = now.file
	s.lines = now.lines
	return nil
}

// close syncs and closes the data file.
func (s *store) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = 0 // prevents compaction, since another process may now own the file
	return errors.Join(s.file.Sync(), s.file.Close())
}
