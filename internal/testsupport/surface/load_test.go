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

// load returns the public packages of the module in dir, as built for Linux, where their API is complete. It reads the
// export data that the go command has already compiled for the other tests.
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
		// Reading the directory makes go test discard its cached result when the package changes.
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
