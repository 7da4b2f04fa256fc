package traffic

import (
	"bytes"
	"slices"
	"strings"
)

const (
	jsonSpace     = " \t\r\n"
	maxEmptyLists = 64 // that are noted per response
)

// A jsonScan is what scanJSON has found.
type jsonScan struct {
	traits     []Trait // only those that the text proves, whatever may follow
	emptyLists []Trait // as in Outline
	lastKey    Trait   // the key in whose value the text ends, or WholeBody
}

// A container is an object or array that has been opened.
type container struct {
	key     Trait
	object  bool
	inArray bool // it is an array, or inside one
}

// A scanner is the state of scanJSON.
type scanner struct {
	jsonScan
	seen    [1 << 16 / 64]uint64 // a bit for each trait
	open    []container
	key     Trait // the one whose value is being read
	keyNext bool
}

// scanJSON reports which keys a JSON text has, and what is known about their values (their traits). The elements of an
// array share their keys. The text may be cut off, and the scan stops at a byte that is invalid in JSON. json.Decoder
// is too slow for this, because it decodes every value.
func scanJSON(text []byte) jsonScan {
	// s.open is the stack of open objects and arrays. It begins with a placeholder for the top level.
	// s.key is the key whose value is being read.
	s := scanner{open: []container{{}}}
	text = bytes.TrimPrefix(text, []byte("\uFEFF"))

	for len(text) > 0 {
		c := text[0]
		text = text[1:]
		switch c {
		case ' ', '\t', '\r', '\n', ':':
		case 'n', 'u', 'l': // the letters of null, which does not count as a value
		case '{':
			s.enter(true) // an object
		case '[':
			s.noteEmptyList(text)
			s.enter(false) // an array
		case '}', ']':
			s.leave()
		case ',':
			s.key = s.inner().key        // the item has ended, so the scan is back in the enclosing object or array
			s.keyNext = s.inner().object // in an object, a new key follows the comma
		case '"':
			text = s.readString(text)
		default:
			// Any other byte must belong to a number, true or false.
			if strings.IndexByte("0123456789+-.Etruefals", c) < 0 {
				return s.jsonScan // the text is not JSON from here on
			}
			s.add(s.key, HasValue)
		}
	}

	// The scan has reached the end of the text. If the text was cut off, the cut is in the value of s.key.
	s.lastKey = s.key
	return s.jsonScan
}

func (s *scanner) inner() container { return s.open[len(s.open)-1] }

// add adds the trait of that kind for key, unless it is known.
func (s *scanner) add(key, kind Trait) {
	t := key.As(kind)
	if key != WholeBody && s.seen[t/64]&(1<<(t%64)) == 0 {
		s.seen[t/64] |= 1 << (t % 64)
		s.traits = append(s.traits, t)
	}
}

func (s *scanner) enter(object bool) {
	inArray := !object || s.inner().inArray
	s.open = append(s.open, container{key: s.key, object: object, inArray: inArray})
	s.keyNext = object
}

func (s *scanner) leave() {
	s.key = s.inner().key
	s.keyNext = false
	s.open = s.open[:max(1, len(s.open)-1)]
}

// noteEmptyList records the current key if text, which follows an opening bracket, closes the array at once.
func (s *scanner) noteEmptyList(text []byte) {
	if s.inner().inArray || !nextIs(text, ']') {
		return
	}
	if len(s.emptyLists) < maxEmptyLists && !slices.Contains(s.emptyLists, s.key) {
		s.emptyLists = append(s.emptyLists, s.key)
	}
}

// readString reads a key or value from text, which follows its opening quote, and returns the rest.
func (s *scanner) readString(text []byte) (rest []byte) {
	content, rest := cutString(text)
	if s.keyNext && nextIs(rest, ':') {
		parent := s.inner().key
		s.add(parent, HasValue)
		s.key = keyTrait(parent, content)
		s.keyNext = false
		s.add(s.key, HasKey)
	} else if len(content) > 0 {
		s.add(s.key, HasValue)
	}
	return rest
}

// nextIs reports whether c is the first byte of text, apart from white space.
func nextIs(text []byte, c byte) bool {
	text = bytes.TrimLeft(text, jsonSpace)
	return len(text) > 0 && text[0] == c
}

// cutString splits text, which follows an opening quote, at the closing one.
func cutString(text []byte) (s, rest []byte) {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return text[:i], text[i+1:]
		}
	}
	return text, nil
}
