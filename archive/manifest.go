package archive

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/leaderlast/leaderlast/internal/plaintext"
)

// maxCounter is the largest integer that every JSON reader keeps exactly.
const maxCounter = 1 << 53

// parseManifest parses and validates manifest.json, as any editor saves it. It must be a single object with only
// the keys of Manifest, each spelled exactly and used at most once.
func parseManifest(b []byte) (Manifest, error) {
	bad := func(err error) (Manifest, error) {
		return Manifest{}, &Error{Reason: BadManifest, Name: ManifestName, Detail: "is not acceptable", Err: err}
	}
	if len(b) > maxManifest {
		return Manifest{}, refuse(TooLarge, ManifestName, fmt.Sprintf("has more than %d bytes", maxManifest))
	}

	b = plaintext.Trimmed(b)
	if !utf8.Valid(b) {
		return bad(errors.New("it is not UTF-8"))
	}
	if err := checkSyntax(b); err != nil {
		return bad(err)
	}
	if err := checkKeys(b); err != nil {
		return bad(err)
	}

	var manifest Manifest
	decoder := json.NewDecoder(bytes.NewReader(b))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&manifest); err != nil {
		return bad(err)
	}
	manifest.Created = manifest.Created.UTC()
	manifest.Expires = manifest.Expires.UTC()
	if err := manifest.check(); err != nil {
		return bad(err)
	}
	return manifest, nil
}

// checkKeys refuses unknown or repeated keys in a manifest, and values of the wrong type. encoding/json would take the
// last of two equal keys, and accept "Product" for "product".
func checkKeys(b []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(b))
	opening, err := decoder.Token()
	if err != nil {
		return err
	}
	if opening != json.Delim('{') {
		return errors.New("it is not an object")
	}

	seen := make(map[string]bool)
	for decoder.More() {
		token, err := decoder.Token()
		if err != nil {
			return err
		}
		key, _ := token.(string)
		switch key {
		case "product", "version", "counter", "created", "expires":
		default:
			return fmt.Errorf("unknown key %.80q", key)
		}
		if seen[key] {
			return fmt.Errorf("the key %q appears twice", key)
		}
		seen[key] = true

		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return err
		}
		if err := checkValue(key, string(value)); err != nil {
			return err
		}
	}

	// The closing brace must be the last token.
	if _, err := decoder.Token(); err != nil {
		return err
	}
	if _, err := decoder.Token(); err != io.EOF {
		return errors.New("there is extra data after the object")
	}
	return nil
}

// checkSyntax returns an error with a line number if b is not valid JSON. It names common mistakes, such as comments
// and trailing commas.
func checkSyntax(b []byte) error {
	var syntax *json.SyntaxError
	err := json.Unmarshal(b, new(json.RawMessage))
	if !errors.As(err, &syntax) {
		return err // nil if b is valid JSON
	}
	if len(bytes.TrimSpace(b)) == 0 {
		return errors.New("it is empty")
	}

	parsed := b[:syntax.Offset] // the parser stops after the offending byte
	badByte, beforeBadByte := cutLastByte(parsed)

	var why string
	switch {
	case badByte == '/' || badByte == '#':
		why = "there is a comment, which JSON does not have"
	case badByte == '}' && bytes.HasSuffix(beforeBadByte, []byte(",")):
		why = "there is a comma after the last value"
	default:
		why = syntax.Error()
	}
	line := 1 + bytes.Count(parsed, []byte("\n"))
	return fmt.Errorf("line %d: %s", line, why)
}

// cutLastByte returns the last byte of text, or 0 if text is empty, and the text before it without surrounding space.
func cutLastByte(text []byte) (last byte, before []byte) {
	if len(text) == 0 {
		return 0, nil
	}
	return text[len(text)-1], bytes.TrimSpace(text[:len(text)-1])
}

// checkValue checks the type of one manifest value. Its error shows the expected form, where that of encoding/json
// would name Go types.
func checkValue(key, value string) error {
	switch key {
	case "counter":
		if _, err := strconv.ParseUint(value, 10, 64); err != nil {
			return fmt.Errorf("the counter is %.80s; it must be a number without quotes, such as 7", value)
		}
	case "created", "expires":
		var t time.Time
		if value == "null" || json.Unmarshal([]byte(value), &t) != nil {
			return fmt.Errorf("%q is %.80s; a time is written \"2027-02-01T00:00:00Z\"", key, value)
		}
	default:
		if value[0] != '"' {
			return fmt.Errorf("%q is %.80s; it must be a quoted string", key, value)
		}
	}
	return nil
}

// check validates the values of the manifest's fields.
func (m Manifest) check() error {
	if err := checkWord("product", m.Product); err != nil {
		return err
	}
	if err := checkWord("version", m.Version); err != nil {
		return err
	}
	switch {
	case m.Counter > maxCounter:
		return fmt.Errorf("counter %d is larger than 2^53", m.Counter)
	case !m.Expires.IsZero() && !m.Created.IsZero() && !m.Expires.After(m.Created):
		return errors.New("it expires before it was created")
	}
	return nil
}

// checkWord requires s to be 1 to 128 printable ASCII characters without spaces, so that it is safe to show and log.
func checkWord(what, s string) error {
	if s == "" {
		return fmt.Errorf("%s is missing", what)
	}
	if len(s) > 128 {
		return fmt.Errorf("%s has more than 128 bytes", what)
	}
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return fmt.Errorf("%s %q has a space or a non-ASCII character", what, s)
		}
	}
	return nil
}

// formatManifest validates m and encodes it as manifest.json. The output is deterministic.
func formatManifest(m Manifest) ([]byte, error) {
	if err := m.check(); err != nil {
		return nil, &Error{Reason: BadInput, Name: ManifestName, Detail: "cannot be made", Err: err}
	}

	m.Created = m.Created.UTC().Truncate(time.Second)
	m.Expires = m.Expires.UTC().Truncate(time.Second)
	b, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return nil, &Error{Reason: BadInput, Name: ManifestName, Detail: "cannot be made", Err: err}
	}
	return append(b, '\n'), nil
}
