package situation

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A reasonComment is the comment of a constant or const block. Package reasons documents the format.
type reasonComment struct {
	name   string // of the constant
	first  string // the meaning or the heading
	rest   string // the advice or the introduction
	seenAs string
}

type reasonSection struct {
	reasonComment
	rows []reasonComment
}

// reasonSections returns the const blocks of package reasons, in the order of the page.
func reasonSections(t *testing.T) []reasonSection {
	t.Helper()
	var sections []reasonSection
	for _, file := range reasonFiles(t) {
		syntax, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range syntax.Decls {
			if block, ok := decl.(*ast.GenDecl); ok && block.Tok == token.CONST {
				sections = append(sections, parseReasonSection(t, file, block))
			}
		}
	}
	return sections
}

// reasonFiles returns the source files of package reasons, in the order of the page.
func reasonFiles(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("../../../../internal/reasons/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("package reasons was not found: %v", err)
	}
	files = slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") })

	order := []string{"doc.go", "waits.go", "failures.go", "refusals.go", "rollback.go", "transfer.go", "archive.go",
		"feed.go", "http.go", "commands.go"}
	position := func(file string) int {
		if i := slices.Index(order, filepath.Base(file)); i >= 0 {
			return i
		}
		return len(order) // other files come last
	}
	slices.SortStableFunc(files, func(a, b string) int { return position(a) - position(b) })
	return files
}

// parseReasonSection parses the comments of a const block in file, and of its constants.
func parseReasonSection(t *testing.T, file string, block *ast.GenDecl) reasonSection {
	t.Helper()
	section := reasonSection{reasonComment: parseReasonComment(t, file, block.Doc.Text(), "")}
	for _, spec := range block.Specs {
		constant := spec.(*ast.ValueSpec)
		text := constant.Doc.Text() + "\n" + constant.Comment.Text()
		section.rows = append(section.rows, parseReasonComment(t, constant.Names[0].Name, text, section.seenAs))
	}
	return section
}

// parseReasonComment parses a comment of the form "First sentence. [place, place]", with further lines after it. If it
// names no places, those in defaultSeenAs apply.
func parseReasonComment(t *testing.T, name, text, defaultSeenAs string) reasonComment {
	t.Helper()
	const place = `(?:wait|failure|member|feed|notice|refusal)`
	format := regexp.MustCompile(`^([^|\n]+\.)(?: \[(` + place + `(?:, ` + place + `)*)\])?\n([^|]*)$`)
	const malformed = "%s: the comment %q is not in the format that internal/reasons/doc.go describes"

	parts := format.FindStringSubmatch(text)
	if parts == nil {
		t.Fatalf(malformed, name, text)
	}
	comment := reasonComment{name: name, first: parts[1], seenAs: parts[2], rest: strings.TrimSpace(parts[3])}

	if comment.seenAs == "" {
		comment.seenAs = defaultSeenAs
	}
	if comment.seenAs == "" {
		t.Fatalf(malformed, name, text)
	}
	return comment
}
