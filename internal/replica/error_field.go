package replica

import "reflect"

// hasErrorField reports whether result is a struct, or a pointer to one, with an error in one of its fields. The field
// may be unexported, or belong to a nested struct. No other field is read, and no other pointer is followed, because
// the result may share memory with the application's state.
func hasErrorField(result any) bool {
	value := reflect.Indirect(reflect.ValueOf(result))
	return value.Kind() == reflect.Struct && holdsError(value)
}

// holdsError reports whether value is an error that is not nil, or a struct that contains one.
func holdsError(value reflect.Value) bool {
	switch value.Kind() {
	case reflect.Interface, reflect.Pointer:
		return value.Type().Implements(reflect.TypeFor[error]()) && !value.IsNil()
	case reflect.Struct:
		for i := range value.NumField() {
			if holdsError(value.Field(i)) {
				return true
			}
		}
	}
	return false
}
