package situation

import "github.com/leaderlast/leaderlast/internal/lazy"

// absolutePath matches a path in a sentence, but not that of a URL.
var absolutePath = lazy.Regexp(`(^|[\s(="])/[^\s"'(),;:/]([^\s"'(),;:]*[^\s"'(),;:.])?`)

// WithoutPaths replaces each absolute file path in text with a placeholder, for callers that may not see paths.
func WithoutPaths(text string) string {
	return absolutePath().ReplaceAllString(text, "${1}a path of the server")
}
