package show

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

const module = "github.com/leaderlast/leaderlast"

// Source returns the root of this module's source: the checkout or module cache from which this binary was built, or
// else the checkout that contains the working directory. Treat it as read-only.
func Source() (string, error) {
	_, file, _, _ := runtime.Caller(0) // not a real path in a build with -trimpath
	present, err := os.Getwd()
	if err != nil {
		return "", err
	}
	return sourceOf(file, present)
}

// sourceOf finds the module's root, given the compile-time path of this source file and the working directory.
func sourceOf(file, present string) (string, error) {
	if dir := filepath.Join(filepath.FromSlash(file), "../../../.."); filepath.IsAbs(dir) && holdsModule(dir) {
		return dir, nil
	}
	for dir := present; ; dir = filepath.Dir(dir) {
		if holdsModule(dir) {
			return dir, nil
		}
		if dir == filepath.Dir(dir) {
			return "", errors.New("the demo builds two versions of this server, and the source of this one is not here: " +
				"run it in a checkout of " + module + ", or install it again with go install, without -trimpath")
		}
	}
}

func holdsModule(dir string) bool {
	b, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	return err == nil && strings.HasPrefix(string(b), "module "+module+"\n")
}
