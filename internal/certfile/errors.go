package certfile

import (
	"fmt"
	"io/fs"
)

// Invalidf returns an error about TLS files or settings that wraps fs.ErrInvalid. Its message omits "invalid argument",
// which tells an operator nothing.
func Invalidf(format string, args ...any) error {
	return invalidError(fmt.Sprintf(format, args...))
}

// An invalidError wraps fs.ErrInvalid without repeating its text.
type invalidError string

func (e invalidError) Error() string { return string(e) }

func (e invalidError) Unwrap() error { return fs.ErrInvalid }

// A pairError reports that a certificate and a key cannot be used together.
type pairError struct {
	certFile, keyFile string
	cause             error
}

func (e *pairError) Error() string {
	return fmt.Sprintf("%s with the key %s: %v", e.certFile, e.keyFile, e.cause)
}

func (e *pairError) Unwrap() []error { return []error{e.cause, fs.ErrInvalid} }

// Fix returns the advice that a failed check shows to the operator.
func (e *pairError) Fix() (text, command string) {
	return fmt.Sprintf("Put a certificate into %s and its own private key, without a password, into %s; "+
		"a renewal may have replaced only one of them.", e.certFile, e.keyFile), ""
}
