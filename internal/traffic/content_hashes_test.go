package traffic

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// decodeTraits adds the traits of the next value of d, which belongs to key, and reports whether it is not empty.
func decodeTraits(d *json.Decoder, text []byte, key Trait, traits map[Trait]bool) (filled bool) {
	token, _ := d.Token()
	if _, nested := token.(json.Delim); !nested {
		return token != nil && token != ""
	}
	for d.More() {
		if token == json.Delim('[') {
			filled = decodeTraits(d, text, key, traits) || filled
			continue
		}
		start := d.InputOffset()
		d.Token()
		_, name, _ := bytes.Cut(text[start:d.InputOffset()-1], []byte(`"`))
		inner := keyTrait(key, name)
		traits[inner], filled = true, true
		if decodeTraits(d, text, inner, traits) {
			traits[inner.As(HasValue)] = true
		}
	}
	d.Token()
	return filled
}

// FuzzScanJSON checks that the scanner survives any input, agrees with encoding/json, and finds no other traits in a
// text that is cut off.
func FuzzScanJSON(f *testing.F) {
	for _, seed := range []string{
		`{"a":1,"b":null,"c":"","d":[],"e":{},"f":[null,[""]],"g":false}`, `[{"a":{"b":[1,{"c":"x"}]}},{"a":null}]`,
		`{"a\"":"\\", "b" : "{\"c\":1}", "":-1.5E+3}`, `["a",":",{"12345":true}]`, `}]{"a`, `"\`, "<html>",
	} {
		f.Add([]byte(seed), uint(len(seed)/2))
	}
	f.Fuzz(func(t *testing.T, text []byte, cut uint) {
		got := scanJSON(text).traits
		if !json.Valid(text) {
			return
		}
		d, want := json.NewDecoder(bytes.NewReader(text)), map[Trait]bool{}
		d.UseNumber()
		decodeTraits(d, text, 0, want)
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
			t.Errorf("%v, want %v", got, want)
		}
		for _, trait := range scanJSON(text[:cut%uint(len(text))]).traits {
			if !want[trait] {
				t.Errorf("the start of the text has the trait %d", trait)
			}
		}
	})
}

func TestValuesAreNotHashed(t *testing.T) {
	for _, text := range []string{
		`{"a":"V","b":["V",{"c":"\"V\":1"}]}`, `{"a":"V":1}`, `["V":1]`, `{"V"}`, `{"a":"V`, `"V":1`, `[INFO] {"V":1}`,
	} {
		other := strings.ReplaceAll(text, "V", "secret")
		if !reflect.DeepEqual(scanJSON([]byte(text)), scanJSON([]byte(other))) {
			t.Errorf("the traits of %s depend on V", text)
		}
	}
}

// Baselines store traits, so these numbers must stay.
func TestTraitFormat(t *testing.T) {
	for _, body := range []string{`{"a":{"b":null}}`, "\uFEFF{\r\n\t\"a\" : {\"b\": null}\r\n}\r\n"} {
		i := inspection{mediaType: "application/json", start: []byte(body), limit: baselineBytes, hasBody: true}
		if got := i.reduce().Traits; !slices.Equal(got, []Trait{0, 2465, 23854, 23855, 9466}) {
			t.Errorf("%q: %v", body, got)
		}
	}
}

func BenchmarkScanJSON(b *testing.B) {
	item := `{"id":12345,"title":"The title of a book","tags":[{"name":"fiction"}],"lent":false},`
	text := []byte("[" + strings.Repeat(item, 100))[:baselineBytes]
	b.Run("scanJSON", func(b *testing.B) {
		for b.Loop() {
			scanJSON(text)
		}
	})
	b.Run("json.Decoder", func(b *testing.B) {
		for b.Loop() {
			d := json.NewDecoder(bytes.NewReader(text))
			for _, err := d.Token(); err == nil; _, err = d.Token() {
			}
		}
	})
}
