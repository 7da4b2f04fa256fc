package release

import (
	"bufio"
	"bytes"
	"io"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/publish"
)

// keyText matches a minisign public key at the start of a text.
var keyText = lazy.Regexp(`^RW[Q-T][A-Za-z0-9+/]{53}`)

// maxKeyRun is the length of base64 text from which it is taken for an asset. Go stores strings without separators,
// so a key can adjoin other keys and words.
const maxKeyRun = 400

// keyWindow is how much of a binary is searched at a time.
const keyWindow = 64 << 10

// examine records in the draft release d the public keys that all its server binaries embed, so that publish can warn
// if upgraded servers could not verify later releases. servers names those binaries among files. Binaries that cannot
// be searched are noted in r. It fails if the release was certainly built without this library.
func examine(d *publish.Draft, r *feedResult, files []archive.PackFile, servers []string) error {
	for _, f := range files {
		if !slices.Contains(servers, f.Name) {
			continue
		}
		if err := examineBinary(d, r, f); err != nil {
			return err
		}
	}
	return requireLibrary(files, servers)
}

// examineBinary records in d which public keys the server binary f embeds. If this library is not found in f, it adds a
// warning or a note to the command's output r instead.
func examineBinary(d *publish.Draft, r *feedResult, f archive.PackFile) error {
	hasLibrary, err := read(f, guard.CanAnswer)
	if err != nil {
		return err
	}
	if !hasLibrary {
		reportLibraryNotFound(r, f)
		return nil
	}

	keys, err := read(f, keysIn)
	if err != nil {
		return err
	}
	d.Embedded = commonKeys(d.Embedded, keys.ids) // the keys that all binaries examined so far embed

	// A match inside a base64 asset may be chance, so only one outside proves that the binary has a key.
	if keys.outsideAssets {
		d.HasKey = true
	}
	return nil
}

// reportLibraryNotFound adds to r that this library was not found in the binary f. That is a warning for a plain Go
// binary, and only a note for any other, which cannot be examined.
func reportLibraryNotFound(r *feedResult, f archive.PackFile) {
	if isPlainGo(f) {
		r.Warnings = append(r.Warnings, f.Name+" was built without this library: servers reject it, "+
			"unless it starts a binary that has the library")
	} else {
		r.Notes = append(r.Notes, f.Name+" was not examined for this library and the signing keys: "+opaque)
	}
}

// commonKeys returns the sorted IDs that are both in common and in found. A nil common means that found is from the
// first binary, so the result is never nil.
func commonKeys(common, found []string) []string {
	if common == nil {
		distinct := slices.Compact(slices.Sorted(slices.Values(found)))
		return append([]string{}, distinct...)
	}
	return slices.DeleteFunc(common, func(id string) bool { return !slices.Contains(found, id) })
}

// foundKeys holds the strings in a binary that look like public keys. In a base64 asset, one position in 65,536 matches
// by chance.
type foundKeys struct {
	ids           []string
	outsideAssets bool // at least one is not part of such an asset
}

// keysIn scans a binary for embedded minisign public keys. A long run of base64 text, such as an embedded asset,
// contains matches by chance, so keysIn also records whether any match is outside such a run.
func keysIn(file io.Reader) (foundKeys, error) {
	var keys foundKeys
	reader := bufio.NewReaderSize(file, keyWindow)

	// The windows overlap, so that each position is searched in one that has maxKeyRun bytes on either side of it.
	for from := 0; ; from = maxKeyRun {
		window, err := reader.Peek(keyWindow)
		if err == io.EOF {
			keys.search(window, from, len(window))
			return keys, nil
		}
		if err != nil {
			return keys, err
		}

		keys.search(window, from, keyWindow-maxKeyRun)
		_, _ = reader.Discard(keyWindow - 2*maxKeyRun) // cannot fail after Peek
	}
}

// search adds the keys that begin between the offsets from and to of window.
func (k *foundKeys) search(window []byte, from, to int) {
	for at := from; ; at++ {
		skipped := bytes.Index(window[at:], []byte("RW"))
		at += skipped
		if skipped < 0 || at >= to {
			return
		}

		text := keyText().Find(window[at:])
		if text == nil {
			continue
		}
		key, err := archive.ParsePublicKey(string(text))
		if err != nil {
			continue
		}

		k.ids = append(k.ids, key.ID())
		if !inAsset(window, at) {
			k.outsideAssets = true
		}
	}
}

// inAsset reports whether the run of base64 text around the offset at of window has at least maxKeyRun bytes.
func inAsset(window []byte, at int) bool {
	start := at
	for start > 0 && at-start < maxKeyRun && inBase64Text(window[start-1]) {
		start--
	}

	end := at
	for end < len(window) && end-start < maxKeyRun && inBase64Text(window[end]) {
		end++
	}
	return end-start >= maxKeyRun
}

// inBase64Text reports whether c can occur in base64 text, which may be wrapped or escaped.
func inBase64Text(c byte) bool {
	switch {
	case 'A' <= c && c <= 'Z', 'a' <= c && c <= 'z', '0' <= c && c <= '9':
		return true
	case c == '+', c == '/', c == '-', c == '_':
		return true
	}
	return c == '\r' || c == '\n' || c == '\\'
}

// read opens f, and returns the result of calling examine on its contents.
func read[T any](f archive.PackFile, examine func(io.Reader) (T, error)) (result T, err error) {
	r, err := open(f)
	if err != nil {
		return result, err
	}
	defer r.Close()
	return examine(r)
}
