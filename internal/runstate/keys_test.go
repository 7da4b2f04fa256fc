package runstate

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

// No JSON key of the record has an upper-case letter, because encoding/json, which decodes a Gist, ignores case.
func TestKeysAreLowerCase(t *testing.T) {
	seen := map[reflect.Type]bool{}
	keys := 0
	var walk func(reflect.Type)
	walk = func(typ reflect.Type) {
		for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice || typ.Kind() == reflect.Map {
			typ = typ.Elem()
		}
		if typ.Kind() != reflect.Struct || seen[typ] || typ == reflect.TypeFor[time.Time]() {
			return
		}
		seen[typ] = true
		for _, f := range reflect.VisibleFields(typ) {
			key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if keys++; key == "" || key != strings.ToLower(key) {
				t.Errorf("%s.%s has the key %q", typ.Name(), f.Name, key)
			}
			walk(f.Type)
		}
	}
	for _, v := range []any{Run{}, Plan{}, Report{}} {
		walk(reflect.TypeOf(v))
	}
	if keys < 50 {
		t.Errorf("only %d keys", keys)
	}
}
