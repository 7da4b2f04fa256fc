//go:build !unix

package restart

import "os"

// anonymousFile returns no file: an open one cannot be removed here.
func anonymousFile() (*os.File, error) { return nil, nil }
