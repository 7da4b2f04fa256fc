package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// lines returns the code lines of text, without comments.
func lines(text string) (all []string) {
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, " // ")
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "//") {
			all = append(all, line)
		}
	}
	return all
}

// added returns the lines of after that are not in its longest common subsequence with before.
func added(before, after []string) (lines []string) {
	common := make([][]int, len(before)+1) // LCS lengths of the suffixes
	for i := range common {
		common[i] = make([]int, len(after)+1)
	}
	for i := len(before) - 1; i >= 0; i-- {
		for j := len(after) - 1; j >= 0; j-- {
			common[i][j] = max(common[i+1][j], common[i][j+1])
			if before[i] == after[j] {
				common[i][j] = common[i+1][j+1] + 1
			}
		}
	}
	i := 0
	for j := 0; j < len(after); {
		switch {
		case i < len(before) && before[i] == after[j] && common[i][j] == common[i+1][j+1]+1:
			i, j = i+1, j+1
		case i < len(before) && common[i+1][j] == common[i][j]:
			i++
		default:
			lines = append(lines, after[j])
			j++
		}
	}
	return lines
}

// docs/guides/cluster.md quotes exactly the lines that this server adds to plain.
func TestDocs(t *testing.T) {
	page, err := os.ReadFile("../../docs/guides/cluster.md")
	if err != nil {
		t.Skip(err) // this copy of the module lacks the docs
	}
	_, section, _ := strings.Cut(string(page), "\n## With a raft of your own\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, code, _ := strings.Cut(section, "```go\n")
	code, _, _ = strings.Cut(code, "```\n")
	before, err := os.ReadFile("plain/main.go")
	if err != nil {
		t.Fatal(err)
	}
	now, err := os.ReadFile("main.go")
	if err != nil {
		t.Fatal(err)
	}
	shown, binary := lines(code), lines(string(now))
	news := added(lines(string(before)), binary)

	if foreign := added(binary, shown); len(shown) == 0 || len(foreign) > 0 {
		t.Errorf("the page has %d lines, and these are not in main.go, or not in that place: %q", len(shown), foreign)
	}
	notForCopying := func(line string) bool {
		return strings.Contains(line, `"min-healthy"`) || strings.Contains(line, "existingUpgradeDir")
	}
	news = slices.DeleteFunc(news, notForCopying)
	if hidden := added(shown, news); len(hidden) > 0 {
		t.Errorf("the page does not show %q", hidden)
	}
}
