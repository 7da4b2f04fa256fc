package publish

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/stable"
)

// A Dist describes the contents of GoReleaser's output directory, dist.
type Dist struct {
	Project, Version, Notes string // "" if unknown
	Files                   []archive.PackFile
	LeftOut                 []LeftOut
}

// A LeftOut is a file or directory that is not packed.
type LeftOut struct {
	Name string `json:"name"`
	Why  string `json:"why"`
}

const artifactsName = "artifacts.json"

// IsDist reports whether dir is an output directory of GoReleaser. artifacts.json is missing if GoReleaser has failed
// or is still running.
func IsDist(dir string) bool {
	has := func(name string) bool { _, err := os.Stat(filepath.Join(dir, name)); return err == nil }
	return !has("bin") && (has(artifactsName) || has("metadata.json") && has("config.yaml"))
}

// ReadDist finds the binaries that GoReleaser releases in dir, which may have been moved since it was written. servers
// are the names that the server binary may have, besides that of the project.
func ReadDist(dir string, servers ...string) (d Dist, err error) {
	var artifacts []artifact
	if err := readJSON(filepath.Join(dir, artifactsName), &artifacts); errors.Is(err, fs.ErrNotExist) {
		return d, fmt.Errorf("%w; GoReleaser writes it last, so let that finish first", err)
	} else if err != nil {
		return d, err
	}
	var metadata struct {
		Project string `json:"project_name"`
		Version string
	}
	if err := readJSON(filepath.Join(dir, "metadata.json"), &metadata); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d, err
	}
	d.Notes, err = ReadText(filepath.Join(dir, "CHANGELOG.md"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d, err
	}
	d.Project = metadata.Project
	d.Version = metadata.Version
	binaries := d.releasedBinaries(artifacts, append(servers, d.Project))
	stable.Sort(binaries, func(a, b artifact) int { return strings.Compare(a.rank(), b.rank()) })
	plain, taken := map[string]string{}, map[string]string{} // variants by platform; paths by name in the archive
	for _, a := range binaries {
		file, err := locate(dir, a.Path)
		if err != nil {
			return d, err
		}
		for _, arch := range a.architectures(file) {
			folder := path.Join("bin", a.Goos, arch)
			if _, ok := plain[folder]; !ok {
				plain[folder] = a.variant()
			} else if plain[folder] != a.variant() && a.Goarch != universal {
				folder += "/" + a.variant()
			}
			switch name := folder + "/" + a.binary() + a.Extra.Ext; {
			case taken[name] == "":
				taken[name], d.Files = file, append(d.Files, archive.PackFile{Name: name, Path: file})
			case taken[name] != file && a.Goarch != universal: // with the format binary, a file is listed twice
				return d, fmt.Errorf("%s and %s would both be %s: give the builds different names, or name the files as NAME=FILE",
					taken[name], file, name)
			}
		}
		if !slices.ContainsFunc(d.Files, func(f archive.PackFile) bool { return f.Path == file }) {
			d.leaveOut(a, "not needed for any single platform")
		}
	}
	if len(d.Files) == 0 {
		return d, fmt.Errorf("%s lists no binary: check that .goreleaser.yaml has a build", filepath.Join(dir, artifactsName))
	}
	return d, nil
}

// releasedBinaries returns the binaries that GoReleaser puts into an archive or uploads as they are. If it has made no
// archives, as after "goreleaser build", those are all. A server that it ships only in packages or images is kept too.
func (d *Dist) releasedBinaries(all []artifact, servers []string) (binaries []artifact) {
	archives := slices.DeleteFunc(slices.Clone(all), func(a artifact) bool {
		return len(a.Extra.Binaries) == 0 && a.Extra.Format != "binary"
	})
	serverShips := slices.ContainsFunc(all, func(a artifact) bool {
		return slices.Contains(servers, a.binary()) && slices.ContainsFunc(archives, a.isIn)
	})
	for _, a := range all {
		switch {
		case a.Type != "Binary":
		case a.Goos == "" || a.Goarch == "" || a.Goarch == "wasm":
			d.leaveOut(a, "not built for a single platform")
		case len(archives) == 0, slices.ContainsFunc(archives, a.isIn),
			!serverShips && slices.Contains(servers, a.binary()):
			binaries = append(binaries, a)
		default:
			d.leaveOut(a, "in none of GoReleaser's archives")
		}
	}
	return binaries
}

// leaveOut records why a is not packed.
func (d *Dist) leaveOut(a artifact, why string) {
	if left := (LeftOut{a.Path, why}); !slices.Contains(d.LeftOut, left) {
		d.LeftOut = append(d.LeftOut, left)
	}
}

// locate finds in dir a file that artifacts.json lists. The listed path is absolute or relative to the project, and dir
// may have been moved, so locate tries ever shorter suffixes of the path.
func locate(dir, listed string) (string, error) {
	parts := strings.Split(strings.ReplaceAll(listed, `\`, "/"), "/")
	for i := range parts {
		rest := filepath.Join(parts[i:]...)
		if info, err := os.Stat(filepath.Join(dir, rest)); err == nil && info.Mode().IsRegular() && filepath.IsLocal(rest) {
			return filepath.Join(dir, rest), nil
		}
	}
	return "", fmt.Errorf("%s lists %s, which is not in %s: %w", artifactsName, listed, dir, fs.ErrNotExist)
}

func readJSON(path string, into any) error {
	text, err := ReadText(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(text), into); err != nil {
		return fmt.Errorf("%s is not in GoReleaser's format: %w", path, err)
	}
	return nil
}
