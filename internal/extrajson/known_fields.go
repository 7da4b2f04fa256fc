package extrajson

import (
	"bytes"
	"reflect"
)

// knownEnd returns the length of the JSON value that data begins with, provided that all its keys are exact field names
// of t. Such a value has no unknown fields to preserve, so a plain json.Unmarshal suffices. For any other value, and
// possibly for white space or null, knownEnd returns -1. It does not validate the syntax.
//
// t is a struct without JSON methods, or a pointer to or slice of such structs.
func knownEnd(data []byte, t reflect.Type) int {
	switch {
	case t.Kind() == reflect.Pointer:
		return knownEnd(data, t.Elem())
	case t.Kind() == reflect.Slice:
		return knownArrayEnd(data, t.Elem())
	case !bytes.HasPrefix(data, []byte("{")):
		return -1
	}

	// walk returns the length of the object, or -1 if the callback rejects a key. Keys are usually in the order of the
	// struct, so each search for a field starts after the one that was found last.
	searchFrom := 0
	return walk(data, func(key, rest []byte) bool {
		i, fieldType := fieldNamed(t, key, searchFrom)
		if i < 0 {
			return false
		}
		searchFrom = i + 1
		return holdsOnlyKnownKeys(rest, fieldType)
	})
}

// holdsOnlyKnownKeys reports whether a plain json.Unmarshal into a field of type t would lose no unknown fields.
// afterKey is the JSON that follows the field's key.
func holdsOnlyKnownKeys(afterKey []byte, t reflect.Type) bool {
	if !isBare(t) {
		return true // the field is no object, or its own methods keep its unknown fields
	}
	value := bytes.TrimPrefix(afterKey, []byte(":"))
	return knownEnd(value, t) >= 0
}

// knownArrayEnd is knownEnd for an array whose elements have the given type.
func knownArrayEnd(data []byte, element reflect.Type) int {
	end := 0
	for end < len(data) {
		// Each element follows the opening bracket or a comma.
		if data[end] != '[' && data[end] != ',' {
			return -1
		}
		length := knownEnd(data[end+1:], element)
		if length < 0 {
			return -1
		}

		end += 1 + length
		if bytes.HasPrefix(data[end:], []byte("]")) {
			return end + 1
		}
	}
	return -1
}

// ObjectEnd returns the length of the JSON object at the start of data, or -1 if it finds no end. It does not validate
// the syntax.
func ObjectEnd(data []byte) int {
	if len(data) == 0 || data[0] != '{' {
		return -1
	}
	return walk(data, func(_, _ []byte) bool { return true })
}

// walk scans the JSON object or array at the start of data, and returns its length. It calls accept with each top-level
// key and the text after that key. It returns -1 if the value is incomplete, a key contains an escape, or accept
// returns false.
func walk(data []byte, accept func(key, rest []byte) bool) int {
	depth := 0
	expectKey := false // whether the next string is a top-level key
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '{', '[':
			depth++
			expectKey = depth == 1
		case '}', ']':
			depth--
			if depth == 0 {
				return i + 1
			}
		case ',':
			expectKey = depth == 1

		case '"':
			end, escaped := closingQuote(data, i)
			if end < 0 {
				return -1
			}
			if expectKey {
				// Keys are compared as they are written, which is not possible with an escape.
				if escaped || !accept(data[i+1:end], data[end+1:]) {
					return -1
				}
			}
			i = end
			expectKey = false
		}
	}
	return -1
}

// closingQuote returns the index of the quote that ends the JSON string at data[start], or -1 if there is none. escaped
// reports whether the string contains an escape.
func closingQuote(data []byte, start int) (end int, escaped bool) {
	for i := start + 1; i < len(data); i++ {
		switch data[i] {
		case '"':
			return i, escaped
		case '\\':
			escaped = true
			i++ // the next byte cannot end the string
		}
	}
	return -1, escaped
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
