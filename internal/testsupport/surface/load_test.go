package surface

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
)

const module = "github.com/leaderlast/leaderlast"

// load returns the public packages of the module in dir, as they are on Linux:
// there they have all that they have anywhere. It takes the types from what the
// go command compiles for the other tests anyway.
func load(dir string) ([]*types.Package, error) {
	cmd := exec.Command("go", "list", "-buildvcs=false", "-export", "-deps", "-json=ImportPath,Name,Dir,Export", "./...")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOOS=linux")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w\n%s", cmd, err, &stderr)
	}
	exports := map[string]string{} // files, by import path
	var public []string
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct{ ImportPath, Name, Dir, Export string }
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		exports[p.ImportPath] = p.Export
		if !isOurs(p.ImportPath) {
			continue
		}
		// The go command repeats a result that it remembers unless a file has changed
		// that the test itself has looked at.
		if _, err := os.ReadDir(p.Dir); err != nil {
			return nil, err
		}
		path := p.ImportPath + "/"
		if p.Name != "main" && !strings.Contains(path, "/internal/") && !strings.HasPrefix(path, module+"/examples/") {
			public = append(public, p.ImportPath)
		}
	}
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	var packages []*types.Package
	for _, path := range public {
		p, err := from.Import(path)
		if err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

func isOurs(path string) bool { return strings.HasPrefix(path+"/", module+"/") }
