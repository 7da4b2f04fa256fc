package statusof

import "time"

// NilIfEmpty returns a pointer to s, or nil if s is empty.
func NilIfEmpty(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// someTime returns a pointer to t, or nil if t is zero.
func someTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}
