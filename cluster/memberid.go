package cluster

import (
	"fmt"
	"io/fs"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A MemberID names a member for as long as it belongs to its cluster. It stays the same
// over restarts and upgrades. Use whatever your cluster calls the member, host:port for
// example; Check says if that cannot be used.
type MemberID string

// MaxMemberID is the highest length of a MemberID in bytes: more than any host:port has.
const MaxMemberID = 512

// Check returns nil if id can name a member in an upgrade: it is UTF-8 that can be shown,
// so that an operator can read and type it. Otherwise the error says what is wrong, and
// wraps fs.ErrInvalid.
func (id MemberID) Check() error {
	hidden := strings.IndexFunc(string(id), func(c rune) bool { return !unicode.IsPrint(c) })
	wrong := ""
	switch {
	case id == "":
		wrong = "it is empty"
	case len(id) > MaxMemberID:
		wrong = fmt.Sprintf("it has %d bytes, more than %d", len(id), MaxMemberID)
	case !utf8.ValidString(string(id)):
		wrong = "it is not UTF-8"
	case hidden >= 0:
		wrong = fmt.Sprintf("the character at byte %d is not printable", hidden)
	default:
		return nil
	}
	return fmt.Errorf("cluster: member ID %.100q: %s: %w", string(id), wrong, fs.ErrInvalid)
}
