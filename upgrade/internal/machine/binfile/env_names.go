package binfile

import (
	"os"
	"slices"
	"strings"
)

// Variable returns the name of a product's environment variable, such as HELLO_DIR for "hello" and "DIR".
func Variable(product, name string) string {
	prefix := strings.Map(func(r rune) rune {
		isLetter := r >= 'a' && r <= 'z'
		isDigit := r >= '0' && r <= '9'
		if isLetter || isDigit {
			return r
		}
		return '_'
	}, strings.ToLower(product))
	return strings.ToUpper(prefix) + "_" + name
}

// NoUpgrade names the variable that turns upgrades off, because something else installs the binary.
const NoUpgrade = "NO_UPGRADE"

// IsSet reports whether a product's boolean environment variable is on. A mistyped value counts as on.
func IsSet(product, name string) bool {
	value := strings.ToLower(os.Getenv(Variable(product, name)))
	value = strings.Trim(value, "\"' \t\r\n") // docker --env-file keeps the quotes of "0", which must not mean on
	return !slices.Contains([]string{"", "0", "false", "no", "off"}, value)
}
