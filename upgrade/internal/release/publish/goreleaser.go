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
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}

	if has("bin") {
		return false
	}
	if has(artifactsName) {
		return true
	}
	return has("metadata.json") && has("config.yaml")
}

// ReadDist finds the binaries that GoReleaser releases in dir, which may have been moved since it was written. servers
// are the names that the server binary may have, besides that of the project.
func ReadDist(dir string, servers ...string) (Dist, error) {
	var dist Dist

	var artifacts []artifact
	err := readJSON(filepath.Join(dir, artifactsName), &artifacts)
	if errors.Is(err, fs.ErrNotExist) {
		return dist, fmt.Errorf("%w; GoReleaser writes it last, so let that finish first", err)
	}
	if err != nil {
		return dist, err
	}

	// The metadata and the changelog are optional.
	var metadata struct {
		Project string `json:"project_name"`
		Version string
	}
	err = readJSON(filepath.Join(dir, "metadata.json"), &metadata)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return dist, err
	}
	dist.Notes, err = ReadText(filepath.Join(dir, "CHANGELOG.md"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return dist, err
	}
	dist.Project = metadata.Project
	dist.Version = metadata.Version

	binaries := dist.releasedBinaries(artifacts, append(servers, dist.Project))
	if err := dist.addBinaries(dir, binaries); err != nil {
		return dist, err
	}
	if len(dist.Files) == 0 {
		return dist, fmt.Errorf("%s lists no binary: check that .goreleaser.yaml has a build",
			filepath.Join(dir, artifactsName))
	}
	return dist, nil
}

// addBinaries locates binaries in dir, and adds them to d.Files under their names in the archive. The most portable
// build of each platform becomes its plain build, and the others become variants in subdirectories.
func (d *Dist) addBinaries(dir string, binaries []artifact) error {
	// The most portable builds come first, so the first build that the loop sees for a platform is its plain build.
	// Universal binaries come last, and only fill in for missing builds.
	slices.SortStableFunc(binaries, func(a, b artifact) int { return strings.Compare(a.rank(), b.rank()) })

	plain := plainVariants{}
	for _, binary := range binaries {
		file, err := locate(dir, binary.Path)
		if err != nil {
			return err
		}

		for _, arch := range binary.architectures(file) {
			if err := d.addBinary(binary, file, plain.assignFolder(binary, arch)); err != nil {
				return err
			}
		}

		// A universal binary adds no file if each of its architectures already has a build of its own.
		if !slices.ContainsFunc(d.Files, func(f archive.PackFile) bool { return f.Path == file }) {
			d.leaveOut(binary, "not needed for any single platform")
		}
	}
	return nil
}

// plainVariants holds the variant of each platform's plain build, by the folder of that platform in the archive.
type plainVariants map[string]string

// assignFolder returns the folder in the archive for binary on the architecture arch. The first variant that it sees
// for a platform becomes the plain build, in the platform's folder. Any other variant gets a subdirectory.
func (p plainVariants) assignFolder(binary artifact, arch string) string {
	folder := path.Join("bin", binary.Goos, arch)
	if _, chosen := p[folder]; !chosen {
		p[folder] = binary.variant()
	}

	if binary.variant() == p[folder] || binary.Goarch == universal { // a universal binary fills in for a plain build
		return folder
	}
	return folder + "/" + binary.variant()
}

// addBinary adds binary, which is at file on disk, to d.Files in folder. It adds nothing if the name is taken there,
// and returns an error if that is a conflict.
func (d *Dist) addBinary(binary artifact, file, folder string) error {
	name := folder + "/" + binary.binary() + binary.Extra.Ext
	i := slices.IndexFunc(d.Files, func(f archive.PackFile) bool { return f.Name == name })
	if i < 0 {
		d.Files = append(d.Files, archive.PackFile{Name: name, Path: file})
		return nil
	}

	takenBy := d.Files[i].Path
	if takenBy == file { // GoReleaser's format "binary" lists a file twice
		return nil
	}
	if binary.Goarch == universal { // it only fills in for missing builds
		return nil
	}
	return fmt.Errorf("%s and %s would both be %s: "+
		"give the builds different names, or name the files as NAME=FILE", takenBy, file, name)
}

// releasedBinaries returns the binaries among all that belong in the release: in general, those that GoReleaser puts
// into an archive or uploads as they are. servers are the names that the server binary may have.
func (d *Dist) releasedBinaries(all []artifact, servers []string) (binaries []artifact) {
	// An archive is an artifact that contains binaries, or is a binary that is uploaded as it is.
	archives := slices.DeleteFunc(slices.Clone(all), func(a artifact) bool {
		return len(a.Extra.Binaries) == 0 && a.Extra.Format != "binary"
	})
	isServer := func(a artifact) bool { return slices.Contains(servers, a.binary()) }
	isArchived := func(a artifact) bool { return slices.ContainsFunc(archives, a.isIn) }
	serverIsArchived := slices.ContainsFunc(all, func(a artifact) bool { return isServer(a) && isArchived(a) })

	for _, a := range all {
		if a.Type != "Binary" {
			continue
		}
		switch {
		case a.Goos == "" || a.Goarch == "" || a.Goarch == "wasm":
			d.leaveOut(a, "not built for a single platform")
		case len(archives) == 0 || isArchived(a):
			// Without any archives, as after "goreleaser build", every binary is released.
			binaries = append(binaries, a)
		case isServer(a) && !serverIsArchived:
			// The server is shipped only in packages or images.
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
