package web

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// Accounts authenticates users and issues their tokens. Tokens survive a restart, because the signing secret is stored
// in the data directory.
type Accounts struct {
	users  map[string]string // password by name
	secret []byte
}

// DefaultUser is the administrator, who has all permissions.
const DefaultUser = "admin"

// Open reads the users and the token secret from dir. On the first start it creates both, with one user "admin" who has
// a random password.
func Open(dir string) (*Accounts, error) {
	secret, err := readOrCreate(filepath.Join(dir, "token.key"), func() string { return randomHex(32) })
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "users")
	text, err := readOrCreate(file, func() string { return DefaultUser + ":" + randomHex(12) })
	if err != nil {
		return nil, err
	}
	list, err := parseUsers(file, text)
	if err != nil {
		return nil, err
	}
	a := &Accounts{users: map[string]string{}, secret: bytes.TrimSpace(plaintext.Decode([]byte(secret)))}
	for _, u := range list {
		a.users[u.name] = u.password
	}
	return a, nil
}

// CheckUsers returns an error if [Open] would reject the file "users" in dir. It changes nothing.
func CheckUsers(dir string) error {
	file := filepath.Join(dir, "users")
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // Open creates it
	}
	if err == nil {
		_, err = parseUsers(file, string(text))
	}
	return err
}

type user struct{ name, password string }

// parseUsers parses text, which has one name:password per line. file is used in error messages.
func parseUsers(file, text string) ([]user, error) {
	var list []user
	for n, line := range plaintext.Lines([]byte(text)) {
		name, password, ok := strings.Cut(line, ":")
		if !ok || name == "" || password == "" || strings.ContainsFunc(name, isInvalidInName) {
			return nil, fmt.Errorf("%s, line %d: it is not name:password, in plain text and without quotes", file, n)
		}
		list = append(list, user{name, password})
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("%s names no user; remove it to have a new one made", file)
	}
	return list, nil
}

func isInvalidInName(r rune) bool { return r == '"' || !unicode.IsPrint(r) }

func (a *Accounts) sign(s string) string {
	m := hmac.New(sha256.New, a.secret)
	m.Write([]byte(s))
	return base64.RawURLEncoding.EncodeToString(m.Sum(nil))
}

// Token returns a token for user that is valid for ttl.
func (a *Accounts) Token(user string, ttl time.Duration) string {
	s := base64.RawURLEncoding.EncodeToString([]byte(user)) + "." + strconv.FormatInt(time.Now().Add(ttl).Unix(), 10)
	return s + "." + a.sign(s)
}

// May authorizes a request to the upgrade API. Every user may read the status. All else is reserved for DefaultUser,
// because an upgrade decides which binary runs.
func (a *Accounts) May(r *http.Request, right httpapi.Right) error {
	user, err := a.User(r)
	if err == nil && right != httpapi.RightStatus && user != DefaultUser {
		err = fmt.Errorf("%s may look, and only %s may upgrade", user, DefaultUser)
	}
	return err
}

// normalizeSpaces replaces the non-breaking spaces in a password, which an editor may have inserted unnoticed, with
// plain ones.
func normalizeSpaces(password string) []byte {
	return []byte(strings.ReplaceAll(password, "\u00a0", " "))
}

// User authenticates a request by its Basic or Bearer credentials, and returns the user's name. Errors wrap
// httpapi.ErrUnauthenticated.
func (a *Accounts) User(r *http.Request) (string, error) {
	if name, password, ok := r.BasicAuth(); ok {
		want, known := a.users[name]
		if subtle.ConstantTimeCompare(normalizeSpaces(password), normalizeSpaces(want)) == 1 && known {
			return name, nil
		}
		return "", fmt.Errorf("wrong user or password: %w", httpapi.ErrUnauthenticated)
	}
	token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok {
		return "", fmt.Errorf("no Authorization header: %w", httpapi.ErrUnauthenticated)
	}
	i := strings.LastIndexByte(token, '.')
	if i < 0 || !hmac.Equal([]byte(a.sign(token[:i])), []byte(token[i+1:])) {
		return "", fmt.Errorf("unknown token: %w", httpapi.ErrUnauthenticated)
	}
	name64, expiry, _ := strings.Cut(token[:i], ".")
	name, err := base64.RawURLEncoding.DecodeString(name64)
	until, err2 := strconv.ParseInt(expiry, 10, 64)
	if err != nil || err2 != nil || time.Now().Unix() > until {
		return "", fmt.Errorf("the token has expired: %w", httpapi.ErrUnauthenticated)
	}
	if _, known := a.users[string(name)]; !known {
		return "", fmt.Errorf("unknown user: %w", httpapi.ErrUnauthenticated)
	}
	return string(name), nil
}
