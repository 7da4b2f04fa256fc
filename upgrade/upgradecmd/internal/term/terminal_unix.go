//go:build unix

package term

import "os"

// enableEscapes does nothing, because Unix terminals interpret escape sequences by default.
func enableEscapes(*os.File) {}
