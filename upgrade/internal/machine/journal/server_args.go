package journal

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"strconv"
	"strings"
)

// SumArgs returns a salted hash of command-line arguments, so that they can be recognized without being stored. The
// format is "<key>:<sum>" in hexadecimal, with a new random key for each call.
func SumArgs(args []string) string {
	key := make([]byte, 16)
	rand.Read(key) // never fails
	return hex.EncodeToString(key) + ":" + sumArgs(key, args)
}

// sumArgs returns the hexadecimal HMAC-SHA256 of the length-prefixed arguments.
func sumArgs(key []byte, args []string) string {
	h := hmac.New(sha256.New, key)
	for _, arg := range args {
		io.WriteString(h, strconv.Itoa(len(arg))+":"+arg)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// OfServer reports whether args match the server's command line as recorded in g, which distinguishes a start of the
// server from a subcommand of the same binary. It returns false if g is nil.
func (g *Guard) OfServer(args []string) bool {
	if g == nil || len(args) == 0 {
		return false
	}

	salt, sum, _ := strings.Cut(g.ArgsSum, ":")
	key, err := hex.DecodeString(salt)
	return err == nil && sumArgs(key, args) == sum
}
