package traffic

import "strings"

// An Outline describes the form of one successful response. No value in the body is part of it.
type Outline struct {
	Traits []Trait // without duplicates; those of JSON come last, in the order of the body

	Untyped bool // the handler declared no media type, and net/http fell back on a generic one

	// The response may have more traits of these kinds, in a part that was not inspected.
	HidesKeys, HidesValues, HidesType bool

	// CutKey is the key in whose value this inspection was cut, or WholeBody. Traits has nothing that depends on how
	// that value continues.
	CutKey Trait

	// EmptyLists has the keys whose value is [], except in the elements of an array. WholeBody stands for the body.
	EmptyLists []Trait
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

// WholeBody takes the place of a key for the outermost JSON value.
const WholeBody Trait = 0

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
