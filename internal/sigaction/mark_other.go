//go:build !linux || !(amd64 || arm64)

package sigaction

// MarkStops does nothing on this platform.
func MarkStops(path string, mark byte) {}

// PauseMarks does nothing on this platform.
func PauseMarks() (resume func()) { return func() {} }

// RenewMarks does nothing on this platform.
func RenewMarks() {}
