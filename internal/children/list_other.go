//go:build !linux && !darwin

package children

// List returns nothing: the children are not known here.
func List() []Child { return nil }
