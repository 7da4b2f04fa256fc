package traffic

import (
	"bytes"
	"strings"
)

// An Outline describes the form of one successful response. No value in the body is part of it.
type Outline struct {
	Traits []Trait // without duplicates; those of JSON come last, in the order of the body

	Untyped bool // the handler declared no media type, and net/http fell back on a generic one

	// The response may have more traits of these kinds, in a part that was not inspected.
	HidesKeys, HidesValues bool
}

// A Trait is a property of a response: its kind in the low two bits, and a hash of a name in the others. Baselines
// store traits, so neither may change.
type Trait uint16

// The kinds of traits.
const (
	HasBody  Trait = iota
	HasType        // a media type
	HasKey         // a JSON key, under the keys above it
	HasValue       // that key, with something other than null, "", [] or {}

	Kinds = iota
)

// Kind returns the kind of t.
func (t Trait) Kind() Trait { return t % Kinds }

// As returns the trait of another kind for the same name.
func (t Trait) As(kind Trait) Trait { return t - t.Kind() + kind }

// hashName returns the trait of the key name under parent: FNV-1a, folded to 14 bits.
func hashName(parent Trait, name []byte) Trait {
	const offset, prime = 2166136261, 16777619
	h := (offset ^ uint32(parent)) * prime
	for _, c := range name {
		h = (h ^ uint32(c)) * prime
	}
	return Trait(h ^ h>>16).As(HasKey)
}

// typeTrait returns the trait of a media type. Synonyms such as text/xml and application/xml are the same.
func typeTrait(mediaType string) Trait {
	_, subtype := cutLast(mediaType, '/')
	return hashName(0, []byte(strings.TrimPrefix(subtype, "x-"))).As(HasType)
}

// keyTrait returns the trait of a JSON key. All keys with many digits are the same, because they are data, such as IDs
// or dates.
func keyTrait(parent Trait, key []byte) Trait {
	if count(key, isDigit) > maxDigits {
		key = nil
	}
	return hashName(parent, key)
}

// scanJSON returns the traits of the keys in a JSON text, which may be cut off. It stops at a byte that JSON cannot
// have. An array's elements share their keys. json.Decoder is too slow for this, because it decodes every value.
func scanJSON(text []byte) (traits []Trait) {
	var seen [1 << 16 / 64]uint64
	add := func(key, kind Trait) {
		if t := key.As(kind); key != 0 && seen[t/64]&(1<<(t%64)) == 0 {
			seen[t/64] |= 1 << (t % 64)
			traits = append(traits, t)
		}
	}
	type container struct {
		key    Trait
		object bool
	}
	var (
		key     Trait // the one whose value is being read; 0 at the top
		keyNext bool
		open    = []container{{}}
	)
	for text = bytes.TrimPrefix(text, []byte("\uFEFF")); len(text) > 0; {
		c, inner := text[0], open[len(open)-1]
		text = text[1:]
		switch c {
		case ' ', '\t', '\r', '\n', ':', 'n', 'u', 'l': // the letters of null
		case '{', '[':
			open, keyNext = append(open, container{key, c == '{'}), c == '{'
		case '}', ']':
			key, open, keyNext = inner.key, open[:max(1, len(open)-1)], false
		case ',':
			key, keyNext = inner.key, inner.object
		case '"':
			var s []byte
			s, text = cutString(text)
			if keyNext && bytes.HasPrefix(bytes.TrimLeft(text, " \t\r\n"), []byte(":")) {
				add(inner.key, HasValue)
				key, keyNext = keyTrait(inner.key, s), false
				add(key, HasKey)
			} else if len(s) > 0 {
				add(key, HasValue)
			}
		default:
			if strings.IndexByte("0123456789+-.Etruefals", c) < 0 {
				return traits
			}
			add(key, HasValue)
		}
	}
	add(key, HasValue) // if the text is cut off, the value may follow
	return traits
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
