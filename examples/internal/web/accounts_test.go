package web

import (
	"errors"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// Every user may read the status, only the administrator may do more, and unauthenticated callers may do nothing.
func TestMay(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "users"), []byte("admin:a\nguest:g\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, right := range []httpapi.Right{httpapi.RightStatus, httpapi.RightStage, httpapi.RightRun, httpapi.RightAbort} {
		for user, password := range map[string]string{"admin": "a", "guest": "g", "stranger": "s"} {
			r := httptest.NewRequest("GET", "/", nil)
			r.SetBasicAuth(user, password)
			err := a.May(r, right)
			may := user == "admin" || user == "guest" && right == httpapi.RightStatus
			if (err == nil) != may || errors.Is(err, httpapi.ErrUnauthenticated) != (user == "stranger") {
				t.Errorf("%s, %s: %v", user, right, err)
			}
		}
	}
}

// Users and passwords are the same however their file was saved, for the server and for
// its commands.
func TestUsersAsSaved(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "users")
	for name, saved := range texttest.Saved(t, "# who may upgrade\nadmin:a b#c\n\nguest:g\n") {
		if err := os.WriteFile(file, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		a, err := Open(dir)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if want := map[string]string{"admin": "a b#c", "guest": "g"}; !maps.Equal(a.users, want) {
			t.Errorf("%s: %q", name, a.users)
		}
		if user, password, err := Login(dir); user != "admin" || password != "a b#c" || err != nil {
			t.Errorf("%s: logs in as %q, %q, %v", name, user, password, err)
		}
	}
	bad := texttest.Damaged("admin:a b#c\nguest:g\n")
	for _, fine := range []string{"a comment line", "indented", "non-breaking spaces"} {
		delete(bad, fine)
	}
	bad["no password"] = "admin:a\n\nguest\n"
	message := map[string]string{"no password": ", line 3: it is not", "a spreadsheet": ", line 1: it is not"}
	for name, saved := range bad {
		if err := os.WriteFile(file, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		_, server := Open(dir)
		_, _, command := Login(dir)
		for _, err := range []error{server, command} {
			if err == nil || !strings.Contains(err.Error(), file) || !strings.Contains(err.Error(), message[name]) {
				t.Errorf("%s: want %q, have %v", name, message[name], err)
			}
		}
	}
}
