package upgradetest

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// sourceFormat makes go list print a kind and a value for each input of the packages that are not downloaded modules.
const sourceFormat = `{{$dir := .Dir}}{{with .Module}}{{if not (or .Replace .).Version}}` +
	`{{range $.GoFiles}}file {{$dir}}/{{println .}}{{end}}{{range $.CgoFiles}}cgo {{$dir}}/{{println .}}{{end}}` +
	`{{range $.EmbedFiles}}file {{$dir}}/{{println .}}{{end}}{{if $.CgoFiles}}` +
	`flags {{println $.CgoCPPFLAGS $.CgoCFLAGS $.CgoCXXFLAGS $.CgoLDFLAGS}}{{end}}{{end}}{{end}}`

// pathInFlags matches an absolute path in compiler flags, such as -I/usr/include or -modfile=/src/go.mod.
const pathInFlags = `(?:^|[\s\[=,'"])(?:-[A-Za-z]+)?(/[^\s\],'"]*)`

// buildBoth builds the old binary from the git revision h.Revision, and the new one from the working tree. In both,
// test keys replace the public release keys of the old version. A key that only the new version has is not replaced, so
// that the rehearsal detects a wrong one.
func (h *rehearser) buildBoth() error {
	old, err := h.exportRevision()
	if err != nil {
		return fmt.Errorf("read revision %q: %w\nRehearsal.Revision must exist in this repository; "+
			"a shallow clone needs: git fetch --unshallow --tags", h.Revision, err)
	}
	h.Old, err = h.build("1.0.0", old)
	if err != nil {
		return fmt.Errorf("build revision %s: %w\nIf go build cannot build it from committed files alone, set "+
			"Rehearsal.Old and Rehearsal.New to finished binaries", h.Revision, err)
	}
	h.New, err = h.build("1.1.0", export{})
	if err != nil {
		return fmt.Errorf("build the working tree: %w", err)
	}
	return nil
}

// build compiles the server from the checkout from or, if that is zero, from the working tree, and returns the binary's
// path. An overlay replaces public release keys in the source with throw-away keys, so that the test can sign releases.
// Only a checkout, which is the old version, adds to the keys to replace.
func (h *rehearser) build(version string, from export) (binary string, err error) {
	listed, err := h.goTool(from.dir, "list", version, "-deps", "-f", sourceFormat)
	if err != nil {
		return "", err
	}
	inputs := map[string][]string{}
	for line := range strings.SplitSeq(listed, "\n") {
		kind, value, _ := strings.Cut(line, " ")
		inputs[kind] = append(inputs[kind], value)
	}
	files, isOld := slices.Concat(inputs["file"], inputs["cgo"]), from != export{}
	if isOld {
		if err := from.verify(slices.Concat(files, h.pathsInFlags(inputs["flags"]))); err != nil {
			return "", err
		}
	}
	overlay := map[string]string{}
	for _, path := range files {
		content, err := os.ReadFile(path)
		if err != nil {
			return "", err
		}
		if isOld {
			h.server.Must(h.keys.add(findKeys(string(content))...))
		}
		text := h.keys.replace(string(content))
		if slices.Contains(inputs["cgo"], path) { // the build cache misses changes of headers in other directories
			text += "\n// " + rand.Text() + "\n"
		}
		if text != string(content) {
			overlay[path] = h.tempFile(filepath.Base(path), text) // cgo needs the extension
		}
	}
	config, err := json.Marshal(struct{ Replace map[string]string }{overlay})
	h.server.Must(err)
	binary = filepath.Join(h.server.Root, version)
	_, err = h.goTool(from.dir, "build", version, "-overlay", h.tempFile("overlay.json", string(config)), "-o", binary)
	if err != nil {
		return "", err
	}
	return binary, h.verifyKeys(binary)
}

// pathsInFlags returns the absolute paths in the flags of cgo directives, of the environment and of BuildFlags. The
// caller checks that none makes the old version's build read from the working tree.
func (h *rehearser) pathsInFlags(directives []string) (paths []string) {
	env, err := h.tool("", "go", "env", "GOFLAGS", "CGO_CPPFLAGS", "CGO_CFLAGS", "CGO_CXXFLAGS", "CGO_LDFLAGS")
	h.server.Must(err)
	flags := strings.Join(slices.Concat(directives, h.BuildFlags, []string{env}), " ")
	flags = regexp.MustCompile(`-X[ =]\S+`).ReplaceAllString(flags, "") // -X values are not files that the build reads
	for _, match := range regexp.MustCompile(pathInFlags).FindAllStringSubmatch(flags, -1) {
		paths = append(paths, match[1])
	}
	return paths
}

// verifyKeys returns an error if the built binary still has a real public key instead of the throw-away key with which
// the test signs releases.
func (h *rehearser) verifyKeys(binary string) error {
	content, err := os.ReadFile(binary)
	for public, key := range h.keys {
		if public != keyPlaceholder && bytes.Contains(content, []byte(public)) &&
			!bytes.Contains(content, []byte(key.Public().String())) {
			return fmt.Errorf("the binary still has the key %s instead of a throw-away key. "+
				"Remove -cover from Rehearsal.BuildFlags and GOFLAGS, because it prevents the replacement", public)
		}
	}
	return err
}

// goTool runs "go verb" on the server's main package, with the build flags for the given version.
func (h *rehearser) goTool(dir, verb, version string, flags ...string) (string, error) {
	args := slices.Concat([]string{verb, "-buildvcs=false", "-ldflags=-w -X main.version={version}"}, h.BuildFlags,
		flags, []string{cmp.Or(h.Package, ".")})
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "{version}", version)
	}
	return h.tool(dir, "go", args...)
}

// tool runs git or go in the test's environment, and returns the standard output. An empty dir is the test's.
func (h *rehearser) tool(dir, name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := h.server.Command(name, args...)
	// An empty PWD makes go resolve symbolic links, as git does.
	cmd.Env = slices.Concat(os.Environ(), cmd.Env, []string{"PWD=", "GOTMPDIR=" + h.server.Root})
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w\n%s", err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}

// tempFile writes text to a file called name in a new temporary directory, and returns its path.
func (h *rehearser) tempFile(name, text string) string {
	h.tempFiles++
	path := filepath.Join(h.server.Root, "files", strconv.Itoa(h.tempFiles), name)
	h.server.WriteFile(path, []byte(text), 0o600)
	return path
}
