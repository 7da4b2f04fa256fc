package binfile

import "strings"

// Variable returns the name of a product's environment variable, such as HELLO_DIR for "hello" and "DIR".
func Variable(product, name string) string {
	prefix := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, strings.ToLower(product))
	return strings.ToUpper(prefix) + "_" + name
}
