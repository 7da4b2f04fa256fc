package situation

import (
	"cmp"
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
func reasonSections(t *testing.T) (sections []reasonSection) {
	t.Helper()
	order := []string{"doc.go", "waits.go", "failures.go", "refusals.go", "rollback.go", "transfer.go", "archive.go",
		"feed.go", "http.go", "commands.go"}
	position := func(file string) int { return cmp.Or(slices.Index(order, filepath.Base(file))+1, len(order)+1) }
	files, err := filepath.Glob("../../../../internal/reasons/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("package reasons was not found: %v", err)
	}
	files = slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") })
	slices.SortStableFunc(files, func(a, b string) int { return position(a) - position(b) })
	for _, file := range files {
		syntax, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range syntax.Decls {
			block, ok := decl.(*ast.GenDecl)
			if !ok || block.Tok != token.CONST {
				continue
			}
			section := reasonSection{reasonComment: parseReasonComment(t, file, block.Doc.Text(), "")}
			for _, s := range block.Specs {
				spec := s.(*ast.ValueSpec)
				text := spec.Doc.Text() + "\n" + spec.Comment.Text()
				section.rows = append(section.rows, parseReasonComment(t, spec.Names[0].Name, text, section.seenAs))
			}
			sections = append(sections, section)
		}
	}
	return sections
}

func parseReasonComment(t *testing.T, name, text, defaultSeenAs string) reasonComment {
	t.Helper()
	const place = `(?:wait|failure|member|feed|notice|refusal)`
	format := regexp.MustCompile(`^([^|\n]+\.)(?: \[(` + place + `(?:, ` + place + `)*)\])?\n([^|]*)$`)
	parts := format.FindStringSubmatch(text)
	if parts == nil || parts[2]+defaultSeenAs == "" {
		t.Fatalf("%s: the comment %q is not in the format that internal/reasons/doc.go describes", name, text)
	}
	return reasonComment{name, parts[1], strings.TrimSpace(parts[3]), cmp.Or(parts[2], defaultSeenAs)}
}
