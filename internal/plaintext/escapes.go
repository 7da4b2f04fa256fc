package plaintext

import "github.com/leaderlast/leaderlast/internal/lazy"

var escapes = lazy.Regexp(`\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\a\x1b\n]*(\a|\x1b\\)`)

// StripEscapes removes the ECMA-48 terminal escape sequences that set colors, titles and links.
func StripEscapes(s string) string { return escapes().ReplaceAllString(s, "") }
