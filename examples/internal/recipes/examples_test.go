//go:build linux

package recipes

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

const appDir = "testdata/app"

// exampleFiles are the examples whose functions the program in appDir calls.
var exampleFiles = []string{
	"daemon/example_framework_test.go",
	"daemon/example_tcp_test.go",
	"daemon/example_udp_test.go",
	"daemon/example_worker_test.go",
	"httpserver/example_flags_test.go",
	"httpserver/example_listeners_test.go",
	"httpserver/example_logger_test.go",
}

// overlayExamples copies exampleFiles to dir as files of package main. It returns the flag that makes the go command
// see them in appDir.
func overlayExamples(dir string) (flag string, err error) {
	packageClause := regexp.MustCompile(`(?m)^package \w+`)
	replace := map[string]string{}
	for _, name := range exampleFiles {
		source, err := os.ReadFile(filepath.Join("../../../upgrade", name))
		if err != nil {
			return "", err
		}

		base := strings.Replace(filepath.Base(name), "_test.go", ".go", 1)
		copied := filepath.Join(dir, base)
		if err := os.WriteFile(copied, packageClause.ReplaceAll(source, []byte("package main")), 0o600); err != nil {
			return "", err
		}
		replace[filepath.Join(appDir, base)] = copied
	}

	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return "-overlay=" + path, os.WriteFile(path, overlay, 0o600)
}
