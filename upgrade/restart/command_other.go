//go:build !unix

package restart

import "os"

// anonymousFile returns nil, because this platform cannot remove an open file.
func anonymousFile() (*os.File, error) { return nil, nil }
