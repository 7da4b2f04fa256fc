package main

import (
	"os"
	"strings"
	"testing"
)

// The README quotes main.go exactly.
func TestReadme(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Skip(err) // this copy of the module lacks the README
	}
	code, err := os.ReadFile("main.go")
	if err != nil {
		t.Fatal(err)
	}
	_, binary, _ := strings.Cut(string(code), "\npackage main\n")
	if !strings.Contains(string(readme), "```go\npackage main\n"+binary+"```\n") {
		t.Error("the README shows another program than main.go")
	}
}
