package tracking

import (
	"bytes"
	"reflect"
)

// knownEnd checks whether JSON has no unknown fields to preserve, so that a plain json.Unmarshal into t suffices. It
// returns the length of the value that data begins with, if its objects have only the exact field names of t. Otherwise
// it returns -1, as it may for white space or null. t is a struct without JSON methods, or a pointer to or slice of
// such structs. The syntax is not validated.
func knownEnd(data []byte, t reflect.Type) int {
	switch {
	case t.Kind() == reflect.Pointer:
		return knownEnd(data, t.Elem())
	case t.Kind() == reflect.Slice:
		end := 0
		for end < len(data) && (data[end] == '[' || data[end] == ',') {
			n := knownEnd(data[end+1:], t.Elem())
			if n < 0 {
				return -1
			}
			if end += 1 + n; bytes.HasPrefix(data[end:], []byte("]")) {
				return end + 1
			}
		}
		return -1
	case !bytes.HasPrefix(data, []byte("{")):
		return -1
	}
	next := 0
	return walk(data, func(name, rest []byte) bool {
		i, field := fieldNamed(t, name, next)
		next = i + 1 // this release writes the fields in order
		return i >= 0 && (!isBare(field) || knownEnd(bytes.TrimPrefix(rest, []byte(":")), field) >= 0)
	})
}

// objectEnd returns the length of the JSON object at the start of data, or -1 if it finds no end. It does not validate
// the syntax.
func objectEnd(data []byte) int {
	if len(data) == 0 || data[0] != '{' {
		return -1
	}
	return walk(data, func(_, _ []byte) bool { return true })
}

// walk scans the JSON object or array at the start of data, and returns its length. It calls name with each top-level
// key and the text after that key. It returns -1 if the value is incomplete, a key contains an escape, or name returns
// false.
func walk(data []byte, name func(name, rest []byte) bool) int {
	depth := 0
	key := false
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '{', '[':
			depth++
			key = depth == 1
		case '}', ']':
			if depth--; depth == 0 {
				return i + 1
			}
		case ',':
			key = depth == 1
		case '"':
			end := i + 1
			for end < len(data) && data[end] != '"' {
				if data[end] == '\\' {
					if key {
						return -1
					}
					end++
				}
				end++
			}
			if end >= len(data) || key && !name(data[i+1:end], data[end+1:]) {
				return -1
			}
			i = end
			key = false
		}
	}
	return -1
}

// fieldNamed returns the index and type of the field of t with the given JSON name, or -1 if there is none. The search
// starts at index next and wraps around.
func fieldNamed(t reflect.Type, name []byte, next int) (int, reflect.Type) {
	for n := range t.NumField() {
		i := (next + n) % t.NumField()
		f := t.Field(i)
		if tag := jsonName(f); tag == string(name) && tag != "-" {
			return i, f.Type
		}
	}
	return -1, nil
}

// nilEmptySlices sets every empty slice field of the struct s to nil, so that empty and absent lists decode alike.
func nilEmptySlices(s reflect.Value) {
	for i := range s.NumField() {
		if f := s.Field(i); f.Kind() == reflect.Slice && f.Len() == 0 {
			f.SetZero()
		}
	}
}
