package durable_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"regexp"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/deptest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// TestNoWriteFollowsALink reads every call with which the library can open a file for writing, so a new file cannot be
// left out. Each must create the file exclusively or refuse a link. durable.OpenFile and durable.WriteFile do.
func TestNoWriteFollowsALink(t *testing.T) {
	tiertest.Slow(t)
	exempt := map[string]string{
		"cluster/raftcluster/raftnode/democerts/democerts.go":                "certificates for a demo",
		"internal/localpg/localpg.go":                                        "a log in a new temporary directory",
		"upgrade/internal/release/publish/add_release.go":                    "a file in a new temporary directory",
		"upgrade/upgradecmd/internal/release/outfile.go":                     "the file that --out names",
		"upgrade/internal/machine/putback/find_kill_restart_server_linux.go": "in /proc",
		"upgrade/internal/machine/watchdog/watchdog_unix.go":                 "in /proc",
		"upgrade/restart/oom.go":                                             "in /proc",
	}
	testSupport := regexp.MustCompile(`^examples/|test(/|$)|^internal/testsupport/faultfs$`)
	files, err := deptest.Load(os.DirFS("../.."))
	if err != nil {
		t.Fatal(err)
	}
	calls := map[string]int{}
	for _, f := range files {
		if f.Test || testSupport.MatchString(f.Package) {
			continue
		}
		name := path.Join(f.Package, f.Name)
		syntax, err := parser.ParseFile(token.NewFileSet(), "../../"+name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(syntax, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && mayFollow(call) {
				if calls[name]++; exempt[name] == "" || calls[name] > 2 {
					t.Errorf("%s: %s follows a link", name, types.ExprString(call))
				}
			}
			return true
		})
	}
	for name := range exempt {
		if calls[name] == 0 {
			t.Errorf("%s needs no exemption", name)
		}
	}
}

var (
	unconditional = regexp.MustCompile(`^((os|afero|ioutil|unix|syscall)|.*\bfsys)\.(Create|Creat|WriteFile|Truncate)$`)
	withFlags     = regexp.MustCompile(`\.OpenFile$|^(unix|syscall)\.Open(at)?$`)
	safeFlags     = regexp.MustCompile(`O_EXCL|O_NOFOLLOW|noFollow|O_RDONLY`)
)

func mayFollow(call *ast.CallExpr) bool {
	name := types.ExprString(call.Fun)
	return unconditional.MatchString(name) ||
		withFlags.MatchString(name) && name != "durable.OpenFile" && !safeFlags.MatchString(types.ExprString(call))
}
