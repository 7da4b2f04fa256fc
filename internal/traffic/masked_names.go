package traffic

import (
	"fmt"
	"hash/crc32"
	"strings"
)

// maskPrefix begins a masked word.
const maskPrefix = "#"

// Mask returns a route's name without text from clients, so that it can be stored where others read it. [Meter.Watch]
// still finds the route's requests by that name.
func Mask(name string) string {
	if !IsHTTP(name) {
		return maskWord(name)
	}

	segments := strings.Split(name, "/")
	for i, segment := range segments {
		isMethod := i == 0
		if !isMethod && segment != "" && !HasVariable(segment) {
			segments[i] = maskWord(segment)
		}
	}
	return strings.Join(segments, "/")
}

// IsMasked reports whether [Mask] has removed text from name.
func IsMasked(name string) bool { return strings.Contains(name, maskPrefix) }

// maskWord returns a digest of word. Its 16 bits tell routes apart, and are too few to confirm a guess of a secret.
func maskWord(word string) string {
	return fmt.Sprintf("%s%04x", maskPrefix, uint16(crc32.ChecksumIEEE([]byte(word))))
}
