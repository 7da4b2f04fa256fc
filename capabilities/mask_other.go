//go:build !linux

package capabilities

// String returns "", because only Linux has capabilities.
func (s Set) String() string { return "" }

// OfFile returns the empty set, because only Linux has file capabilities.
func OfFile(path string) (Set, error) { return 0, nil }
