package durable

import "errors"

// ErrLocked means that a file is already locked through another open file.
var ErrLocked = errors.New("locked by another open file")
