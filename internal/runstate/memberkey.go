package runstate

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
)

// MemberKey returns the key under which the [Report] of the member id is stored. The ID is used as is if that yields a
// valid key. Any other ID, such as host:port or a very long one, is replaced by a sanitized prefix and its hash. All
// library versions share the keys, so this mapping must never change.
func MemberKey(id string) string {
	key := KeyMember + id
	if tracking.Check(key, nil) == nil {
		return key
	}
	shown := strings.Map(func(c rune) rune {
		if tracking.Check(string(c), nil) != nil {
			return '_'
		}
		return c
	}, id)
	return fmt.Sprintf("%s%.100s/%x", KeyMember, shown, sha256.Sum256([]byte(id)))
}
