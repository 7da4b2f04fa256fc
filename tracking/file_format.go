package tracking

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"unicode/utf8"
)

// fileFormat is the version of the file's own layout. It is independent of the Format of the values.
const fileFormat = 1

// A document is the content of a File.
type document struct {
	Counter uint64           // number of swaps, over all keys
	Keys    map[string]entry // never changed in place
}

type entry struct {
	rev   uint64 // value of Counter after the swap that wrote this entry
	value []byte
}

// fileJSON is the layout of the file. Sum covers the exact bytes of Store, to detect disk corruption and manual edits.
type fileJSON struct {
	Format int             `json:"format"`
	Sum    string          `json:"sum"` // SHA-256, hexadecimal
	Store  json.RawMessage `json:"store"`
}

type storeJSON struct {
	Counter uint64               `json:"counter"`
	Keys    map[string]entryJSON `json:"keys"`
}

// entryJSON carries text as text, so that people can read the file.
type entryJSON struct {
	Rev  uint64  `json:"rev"`
	Text *string `json:"text,omitempty"`
	Data []byte  `json:"data,omitempty"` // used instead of Text if the value is not UTF-8
}

// encode returns the content of a File store's file: all keys and revisions as JSON, with a checksum. Values are stored
// as text if they are valid UTF-8, and otherwise in base64.
func (d document) encode() ([]byte, error) {
	store := storeJSON{Counter: d.Counter, Keys: make(map[string]entryJSON, len(d.Keys))}
	for key, e := range d.Keys {
		j := entryJSON{Rev: e.rev}
		if utf8.Valid(e.value) {
			text := string(e.value)
			j.Text = &text
		} else {
			j.Data = e.value
		}
		store.Keys[key] = j
	}
	raw, err := json.Marshal(store)
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(fileJSON{Format: fileFormat, Sum: sum(raw), Store: raw})
	return append(data, '\n'), err
}

func sum(data []byte) string {
	s := sha256.Sum256(data)
	return hex.EncodeToString(s[:])
}

// decodeDocument parses the content of a File store's file, and validates its format version, checksum and keys.
func decodeDocument(data []byte) (document, error) {
	var file fileJSON
	if err := json.Unmarshal(data, &file); err != nil {
		return document{}, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if file.Format > fileFormat {
		return document{}, fmt.Errorf("file format %d, this binary knows up to %d: %w; start the newer binary",
			file.Format, fileFormat, ErrFormat)
	}
	if file.Format < 1 || file.Sum != sum(file.Store) {
		return document{}, fmt.Errorf("%w: its content does not match its checksum", ErrDamaged)
	}

	var store storeJSON
	if err := json.Unmarshal(file.Store, &store); err != nil {
		return document{}, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	doc := document{Counter: store.Counter, Keys: make(map[string]entry, len(store.Keys))}
	for key, stored := range store.Keys {
		value := stored.Data
		if stored.Text != nil {
			value = []byte(*stored.Text)
		}

		revisionIssued := 1 <= stored.Rev && stored.Rev <= doc.Counter
		if !revisionIssued || value == nil || Check(key, value) != nil {
			return document{}, fmt.Errorf("%w: key %q is invalid", ErrDamaged, key)
		}
		doc.Keys[key] = entry{rev: stored.Rev, value: value}
	}
	return doc, nil
}

// readDocument reads the file at path. A missing file yields an empty document, whereas an empty file counts as
// damaged.
func readDocument(path string) (document, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return document{}, nil
	}
	if err != nil {
		return document{}, err
	}
	d, err := decodeDocument(data)
	if errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w; if no upgrade is in progress, move the file away and start again: it only records the progress of an upgrade", err)
	}
	return d, err
}

func (d document) equal(other document) bool {
	return d.Counter == other.Counter && maps.EqualFunc(d.Keys, other.Keys, func(a, b entry) bool {
		return a.rev == b.rev && bytes.Equal(a.value, b.value)
	})
}
