package upgradecmd

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// archiveReasons are the constants of package archive that name a reason.
func archiveReasons(t *testing.T) (all []string) {
	f, err := parser.ParseFile(token.NewFileSet(), "../../archive/errors.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range f.Decls {
		group, ok := d.(*ast.GenDecl)
		if !ok || group.Tok != token.CONST {
			continue
		}
		for _, s := range group.Specs {
			if alias, ok := s.(*ast.ValueSpec).Values[0].(*ast.SelectorExpr); ok { // of package reasons
				all = append(all, alias.Sel.Name)
			}
		}
	}
	if len(all) < 30 {
		t.Fatalf("there are only %q", all)
	}
	return all
}

// A refused archive has the same exit code, and a reason, kind and remedy, whether it is refused locally, by a server's
// check, or during staging.
func TestOneReasonOneExitStatus(t *testing.T) {
	const file = "./provd-4.12.0.zip"
	reasons := archiveReasons(t)
	t.Chdir(t.TempDir())
	if err := packZeros(file, 1000, 1000); err != nil { // it is read a hundred times
		t.Fatal(err)
	}
	denied := map[string]bool{}
	for _, reason := range []string{archive.NoKeys, archive.Unsigned, archive.UnknownKey, archive.BadSignature, archive.ThresholdUnmet,
		archive.RolledBack, archive.Expired, archive.NotYetValid} {
		denied[reason] = true
	}
	for _, reason := range reasons {
		want := CodeRefused
		switch {
		case denied[reason]:
			want = CodeDenied
		case reason == archive.BadPolicy:
			want = CodeUsage
		}
		no := situation.RefuseArchive(&archive.Error{Reason: reason, Detail: "no good"})
		if got := codeOf(t.Context(), &archive.Error{Reason: reason}); got != want {
			t.Errorf("%s here: exit code %d, want %d", reason, got, want)
		}
		id := api.CheckContents
		if denied[reason] {
			id = api.CheckExpiry
		}
		refuse := func(s *script) {
			s.Check.Ready = false
			s.Check.Checks = append(s.Check.Checks,
				api.Check{ID: "dir-space", Member: "m1", Severity: api.Blocker, Result: api.Fail, Title: "Full.", Fix: api.Fix{Text: "Make room."}},
				api.Check{ID: id, Member: "m1", Severity: api.Blocker, Result: api.Fail, Title: "No.", Reason: reason, Fix: api.Fix{Text: no.Remedy}})
			s.Refuse = map[string]httpapi.Error{"stage": {Type: string(no.Kind), Code: 403, Messages: []string{no.Message}, Reason: reason, Remedy: no.Remedy}}
		}
		for _, args := range []string{"upgrade " + file, "upgrade check " + file, "upgrade stage " + file} {
			r := run(t, setup{script: "alone", single: true, change: refuse, args: append(strings.Fields(args), "-o", "json")})
			if r.code != want {
				t.Errorf("%s by %q: exit code %d, want %d\n%s", reason, args, r.code, want, r.text())
			}
			if strings.Contains(args, "check") {
				continue // it prints its report
			}
			wantWhole(t, r, reason)
		}
	}
}

// wantWhole checks that the last line of r is a refusal with a reason, kind and remedy.
func wantWhole(t *testing.T, r *running, reason string) {
	t.Helper()
	lines := strings.Split(strings.TrimSpace(r.out.String()), "\n")
	var last jsonResult
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &last); err != nil || last.Error == nil {
		t.Errorf("%s: %v\n%s", reason, err, r.text())
	} else if e := last.Error; e.Reason != reason || e.Kind == "" || e.Remedy == "" || e.Message == "" {
		t.Errorf("%+v, and not %s with kind and remedy", e, reason)
	}
}
