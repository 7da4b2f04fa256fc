package upgradetest

import (
	"strings"
	"testing"
)

const sampleKey = "RWQ0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNO+/"

func TestOnlyKeysAreReplaced(t *testing.T) {
	parts := strings.NewReplacer("KEY", sampleKey, "L56", strings.Repeat("x", 56), "L64", strings.Repeat("f", 64))
	for text, isKey := range map[string]bool{
		"KEY":                               true,
		`const key = "KEY"`:                 true,
		"\ufeffuntrusted: 0A1B\r\nKEY\r\n":  true,
		`"untrusted comment: 0A1B\nKEY\n"`:  true,
		"-X main.key=KEY":                   true,
		"${RELEASE:-KEY}":                   true,
		"KEY\nKEY\nKEY\nKEY":                true,
		`{"L64", "KEY", "L64"} // a digest`: true,

		"abcdKEY":                        false,
		"KEYabcd":                        false,
		"ab-KEY_cd":                      false,
		`ab\/KEY\/cd`:                    false,
		"KEY\nL56\nL56":                  false,
		"L56\nKEY\nL56":                  false,
		"L64\nL64\nKEY\n-----END":        false,
		`"L64\n" + "L64\n" + "KEY"`:      false,
		`mux.Handle("GET /kv/{key}", h)`: false,
	} {
		keys, source := keyring{}, parts.Replace(text)
		if err := keys.add(append(findKeys(source), keyPlaceholder)...); err != nil {
			t.Fatal(err)
		}
		want := source
		if isKey {
			if keys[sampleKey].IsZero() {
				t.Fatalf("%q: the key was not found", text)
			}
			want = strings.ReplaceAll(source, sampleKey, keys[sampleKey].Public().String())
		}
		if got := keys.replace(source); got != want {
			t.Errorf("%q has become %q, want %q", text, got, want)
		}
	}
}
