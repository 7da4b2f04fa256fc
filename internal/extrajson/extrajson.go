// Package extrajson decodes and encodes JSON objects without losing the fields that their Go structs lack. Each such
// struct has a field Extra of a string type, which holds the unknown fields as a JSON object.
package extrajson

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// extraField is the name of the struct field that holds the unknown JSON fields.
const extraField = "Extra"

// isBare reports whether t is a struct without JSON methods, a pointer to one, or a slice of them.
// Decode and Encode handle the Extra of such a struct, so a new type needs only that field.
//
// Do not give it JSON methods instead: they would turn off DisallowUnknownFields where the type
// is used outside the record, as Rollout is in requests and in the feed policy.
func isBare(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && !t.Implements(reflect.TypeFor[json.Marshaler]())
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

// extraOf returns the field Extra of the struct s, which preserves the JSON fields that this library version does not
// know.
func extraOf(s reflect.Value) reflect.Value { return s.FieldByName(extraField) }

// Decode reads the JSON object in data into v, a pointer to a zero struct, and stores the fields that the struct does
// not have in its Extra. It accepts null as an absent object. Names are compared exactly; package json alone would take
// "Status" for "status" too.
func Decode(data []byte, v any) error {
	object := reflect.ValueOf(v).Elem()
	if knownEnd(data, object.Type()) == len(data) {
		// All fields are known. This usual case needs only one pass of package json.
		err := json.Unmarshal(data, v)
		nilEmptySlices(object)
		return err
	}

	var remaining map[string]json.RawMessage
	if err := json.Unmarshal(data, &remaining); err != nil {
		return err
	}
	if remaining == nil {
		return nil // data is null
	}

	if err := takeKnownFields(remaining, object); err != nil {
		return err
	}
	nilEmptySlices(object)

	if len(remaining) == 0 {
		return nil
	}
	unknown, err := json.Marshal(remaining)
	extraOf(object).SetString(string(unknown))
	return err
}

// takeKnownFields decodes each of the JSON values for which the struct object has a field, and deletes it from values.
// That leaves the unknown fields.
func takeKnownFields(values map[string]json.RawMessage, object reflect.Value) error {
	for i := range object.NumField() {
		name := jsonName(object.Type().Field(i))
		raw, found := values[name]
		if name == "-" || !found {
			continue
		}
		delete(values, name)
		if err := decodeField(raw, object.Field(i)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// decodeField decodes the JSON in data into the zero value f. Each struct within f keeps its unknown JSON fields in its
// field Extra, so that data from newer binaries survive a rewrite.
func decodeField(data []byte, f reflect.Value) error {
	switch {
	case !isBare(f.Type()) || string(data) == "null":
		// Package json suffices: the value is null, or f holds no struct, or the struct has its own JSON methods, which
		// keep its unknown fields.
		return json.Unmarshal(data, f.Addr().Interface())
	case f.Kind() == reflect.Pointer:
		f.Set(reflect.New(f.Type().Elem()))
		return decodeField(data, f.Elem())
	case f.Kind() == reflect.Slice:
		return decodeSliceField(data, f)
	}

	// f is a struct without JSON methods.
	return Decode(data, f.Addr().Interface())
}

// decodeSliceField decodes the JSON array in data into the slice f, one element at a time, so that each element keeps
// its unknown fields.
func decodeSliceField(data []byte, f reflect.Value) error {
	var list []json.RawMessage
	err := json.Unmarshal(data, &list)
	f.Set(reflect.MakeSlice(f.Type(), len(list), len(list)))
	if err != nil {
		return err
	}
	for i, element := range list {
		if err := decodeField(element, f.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

// Encode returns v, a struct without JSON methods, as a JSON object. It includes the unknown fields in v.Extra, unless
// v has a field of the same name. The fields of v come first and keep their order, which readers may rely on.
func Encode(v any) ([]byte, error) {
	object := reflect.ValueOf(v)
	data, err := json.Marshal(v)
	if err != nil {
		return data, err
	}
	if !hasExtra(object) {
		return data, nil // the usual case: there are no unknown fields at any depth
	}
	return restoreUnknownFields(data, object)
}

// restoreUnknownFields returns data, the output of json.Marshal for the struct object, with the unknown fields that
// json.Marshal has left out.
func restoreUnknownFields(data []byte, object reflect.Value) ([]byte, error) {
	var knownValues map[string]json.RawMessage
	if err := json.Unmarshal(data, &knownValues); err != nil {
		return nil, err
	}
	unknown, err := unknownFieldsOf(object)
	if err != nil {
		return nil, err
	}

	// List the fields as "name":value, first the known ones and then the unknown ones.
	encodedFields, err := encodeKnownFields(object, knownValues)
	if err != nil {
		return nil, err
	}
	if len(unknown) > 0 {
		encoded, err := json.Marshal(unknown)
		if err != nil {
			return nil, err
		}
		withoutBraces := encoded[1 : len(encoded)-1]
		encodedFields = append(encodedFields, string(withoutBraces))
	}
	return []byte("{" + strings.Join(encodedFields, ",") + "}"), nil
}

// unknownFieldsOf returns the JSON fields in the Extra of the struct object, by name. It leaves out any that has the
// name of a field of the struct, even if that field is empty and omitted.
func unknownFieldsOf(object reflect.Value) (map[string]json.RawMessage, error) {
	extra := extraOf(object).String()
	if extra == "" {
		return nil, nil
	}

	var unknown map[string]json.RawMessage
	if err := json.Unmarshal([]byte(extra), &unknown); err != nil {
		return nil, fmt.Errorf("extra fields: %w", err)
	}
	for i := range object.NumField() {
		if name := jsonName(object.Type().Field(i)); name != "-" {
			delete(unknown, name)
		}
	}
	return unknown, nil
}

// encodeKnownFields returns the fields of the struct object as "name":value, in the order of the struct. marshalled
// holds the values as package json has encoded them, by name.
func encodeKnownFields(object reflect.Value, marshalled map[string]json.RawMessage) (fields []string, err error) {
	for i := range object.NumField() {
		name := jsonName(object.Type().Field(i))
		raw, found := marshalled[name]
		if !found {
			continue // package json has omitted it
		}

		// Package json has left out the unknown fields of a nested struct, so encode that again.
		if field := object.Field(i); isBare(field.Type()) && hasExtra(field) {
			raw, err = encodeField(field)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
		fields = append(fields, `"`+name+`":`+string(raw))
	}
	return fields, nil
}

// encodeField returns the JSON of f, including the unknown fields that were saved when it was decoded. f must be a
// struct without JSON methods, or a non-nil pointer to or slice of such structs.
func encodeField(f reflect.Value) ([]byte, error) {
	f = reflect.Indirect(f)
	if f.Kind() == reflect.Struct {
		return Encode(f.Interface())
	}

	list := make([]json.RawMessage, f.Len())
	for i := range list {
		element, err := encodeField(f.Index(i))
		if err != nil {
			return nil, err
		}
		list[i] = element
	}
	return json.Marshal(list)
}

// hasExtra reports whether v or an object nested in it holds unknown JSON fields (a non-empty Extra), which
// json.Marshal would lose. v must be a struct without JSON methods, or a pointer to or slice of such structs.
func hasExtra(v reflect.Value) bool {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			if hasExtra(v.Index(i)) {
				return true
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Field(i)
			if field.IsZero() {
				continue
			}
			if field.Kind() == reflect.String && v.Type().Field(i).Name == extraField {
				return true
			}
			// Descend only into structs without JSON methods. The others encode their unknown fields themselves.
			if isBare(field.Type()) && hasExtra(field) {
				return true
			}
		}
	}
	return false
}
