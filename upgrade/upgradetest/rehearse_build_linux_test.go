package upgradetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// repositoryScript creates a repository whose binary prints the constant v, and defines functions for the cases.
const repositoryScript = `
value() { mkdir -p "$(dirname "$1")"; echo "package ${3:-main}; const V = \"$2\"" >"$1"; }
module() { value "$1/v.go" "$2" dep; printf 'module dep\ngo 1.25\n' >"$1/go.mod"; }
uses() { echo "package main; import \"$1\"; const V = dep.V" >v.go; }
replace() { uses dep; printf 'require dep v0.0.0\nreplace dep => %s\n' "$1" >>go.mod; }
header() { mkdir -p include; echo "#define V \"$1\"" >include/v.h; }
cgo() { printf 'package main\n// #include "%s"\nimport "C"\nconst V = C.V\n' "$1" >v.go; }
commit() { git init -q; git add -A; git -c user.name=test -c user.email=test@example.com commit -qm Change; }
release() { commit; git tag v1; }
printf 'module app\ngo 1.25\n' >go.mod
echo 'package main; func main() { print(V) }' >main.go
`

// The old binary is built from the revision alone, and the new one from the working tree, or there is an error.
func TestRehearseBuildsTheRevision(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	if testing.Short() {
		t.Skip("builds binaries")
	}
	hosttest.Tool(t, "git")
	const leak = "from the working tree"
	matrix := tiertest.NewMatrix(t, "symbolic link", "submodule", "ignored file", "absolute replace")
	for name, c := range map[string]struct{ script, flag, includes, refusal string }{
		"coverage":      {script: `value v.go old; release; value v.go new`, flag: "-cover"},
		"path variable": {script: `value v.go old; release; value v.go new`, flag: "-ldflags=-X=main.home=$PWD"},
		"symbolic link": {script: `value x/v.txt old; ln -s x/v.txt v.go; release; value x/v.txt new`},
		"export-ignore": {script: `value v.go old; echo 'v.go export-ignore' >.gitattributes; release; value v.go new`},
		"assumed unchanged": {
			script: `value v.go old; release; git update-index --assume-unchanged v.go; value v.go new`},
		"C header":           {script: `cgo include/v.h; header old; release; header new`},
		"C header, trimpath": {script: `cgo include/v.h; header old; release; header new`, flag: "-trimpath"},
		"submodule": {
			script: `uses app/dep; value dep/v.go old dep; (cd dep; commit); release; value dep/v.go new dep; cd dep; commit`},
		"untracked workspace": {script: `uses dep; module dep old; release; module dep new; go work init . dep`},
		"outer workspace":     {script: `uses dep; module dep old; release; module dep new; cd ..; go work init app app/dep`},
		"module outside": {script: `module ../dep ''; replace ../dep; sed -i 's/$/ + "old"/' v.go; release
			sed -i s/old/new/ v.go`},

		"ignored file":     {script: `echo v.go >.gitignore; release; value v.go new`, refusal: "committed files alone"},
		"absolute replace": {script: `module dep old; replace $PWD/dep; release; module dep new`, refusal: leak},
		"absolute link":    {script: `value x/v.txt old; ln -s $PWD/x/v.txt v.go; release`, refusal: leak},
		"absolute include": {script: `cgo v.h; header old; release`, includes: "include", refusal: leak},
		"absolute modfile": {script: `value v.go old; release`, flag: "-modfile=$PWD/go.mod", refusal: leak},
		"key and coverage": {script: `value v.go ` + sampleKey + `; release`, flag: "-cover", refusal: "Remove -cover"},
		"lost submodule commit": {refusal: "submodule dep",
			script: `value dep/v.go old dep; (cd dep; commit); release; cd dep; rm -rf .git; value v.go new dep; commit`},
	} {
		matrix.Run(name, func(t *testing.T) {
			if strings.HasPrefix(c.script, "cgo") {
				hosttest.Tool(t, "gcc")
				t.Setenv("CGO_ENABLED", "1")
			}
			h := &rehearser{server: &member{Server: servertest.New(t)}, keys: keyring{}}
			dir := servertest.New(t).Dir
			h.Revision, h.BuildFlags = "v1", strings.Fields(strings.ReplaceAll(c.flag, "$PWD", dir))
			t.Chdir(dir)
			t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
			t.Setenv("GOWORK", "")
			t.Setenv("GOFLAGS", "")
			if c.includes != "" {
				t.Setenv("CGO_CFLAGS", "-I"+filepath.Join(dir, c.includes))
			}
			run := func(name string, args ...string) string {
				out, err := exec.Command(name, args...).CombinedOutput()
				if err != nil {
					t.Fatalf("%s: %v\n%s", name, err, out)
				}
				return string(out)
			}
			run("sh", "-ec", repositoryScript+c.script)
			switch err := h.buildBoth(); {
			case (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal):
				t.Errorf("error %v, want %q", err, c.refusal)
			case err == nil && !(strings.HasSuffix(run(h.Old), "old") && strings.HasSuffix(run(h.New), "new")):
				t.Errorf("the old binary prints %q, and the new one %q", run(h.Old), run(h.New))
			}
		})
	}
}
