package journal

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"slices"
	"strconv"
	"strings"
)

// SumArgs returns what tells the arguments of a server from others, and does not tell
// what they are: "<key>:<sum>", in hexadecimal digits, with another key each time.
func SumArgs(args []string) string {
	key := make([]byte, 16)
	rand.Read(key) // never fails
	return hex.EncodeToString(key) + ":" + sumArgs(key, args)
}

func sumArgs(key []byte, args []string) string {
	h := hmac.New(sha256.New, key)
	for _, arg := range args {
		io.WriteString(h, strconv.Itoa(len(arg))+":"+arg)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// OfServer reports whether args are those of the server that g was written for.
func (g *Guard) OfServer(args []string) bool {
	switch {
	case g == nil || len(args) == 0:
		return false
	case g.ArgsSum == "":
		return slices.Equal(g.Args, args)
	}
	salt, sum, _ := strings.Cut(g.ArgsSum, ":")
	key, err := hex.DecodeString(salt)
	return err == nil && sumArgs(key, args) == sum
}
