package upgradetest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// An export is a checkout of Rehearsal.Revision. An overlay on the working tree could not replace it, because the C
// compiler, the coverage tool and symbolic links bypass overlays.
type export struct {
	worktree string // the top directory of the author's repository
	top      string // the top directory of the checkout
	dir      string // the test's directory in the checkout
}

// exportRevision checks out the old version, h.Revision, into a temporary directory for building. It does not change
// the repository.
func (h *rehearser) exportRevision() (e export, err error) {
	out, err := h.tool("", "git", "rev-parse", "--show-toplevel", "--show-prefix",
		"--verify", "--end-of-options", h.Revision+"^{commit}")
	if err != nil {
		return e, err
	}
	lines := strings.Split(out, "\n")
	worktree, prefix, commit := lines[0], lines[1], lines[2]
	root := filepath.Join(h.server.Root, "revision")
	e = export{worktree, filepath.Join(root, worktree), filepath.Join(root, worktree, prefix)}
	if err := h.checkOut(worktree, commit, e.top); err != nil {
		return e, err
	}
	h.server.Must(os.MkdirAll(e.dir, 0o755)) // the test may be newer than the revision
	h.server.Logf("the old version is commit %.12s", commit)

	// Links to the repository's surroundings keep workspaces and relative replace directives working.
	for dir := worktree; dir != "/"; {
		dir = filepath.Dir(dir)
		entries, _ := os.ReadDir(dir) // go reports it if the build needs an unreadable directory
		for _, entry := range entries {
			path := filepath.Join(dir, entry.Name())
			os.Symlink(path, filepath.Join(root, path)) // fails for the directory that leads to the checkout
		}
	}
	// An untracked workspace file is part of the environment rather than of a revision.
	out, err = h.tool(worktree, "git", "ls-files", "-z", "--others", ":(glob)**/go.work", ":(glob)**/go.work.sum")
	for name := range strings.SplitSeq(out, "\x00") {
		if text, err := os.ReadFile(filepath.Join(worktree, name)); err == nil {
			h.server.WriteFile(filepath.Join(e.top, name), text, 0o644)
		}
	}
	return e, err
}

// checkOut writes the files of a commit to dir, including those of its submodules that are initialized.
// Unlike git archive, it ignores the attribute export-ignore.
func (h *rehearser) checkOut(repository, commit, dir string) (err error) {
	git := []string{"GIT_INDEX_FILE=" + h.tempFile("git", "") + ".index", "git", "-c", "core.splitIndex=false",
		"-c", "core.sparseCheckout=false", "-c", "submodule.recurse=false"}
	var files string
	for _, args := range [][]string{
		{"read-tree", commit}, {"checkout-index", "--all", "--prefix", dir + "/"}, {"ls-files", "-z", "--stage"},
	} {
		if files, err = h.tool(repository, "env", append(git, args...)...); err != nil {
			return err
		}
	}
	for entry := range strings.SplitSeq(files, "\x00") {
		object, isSubmodule := strings.CutPrefix(entry, "160000 ")
		if !isSubmodule {
			continue
		}
		commit, name, _ := strings.Cut(object, " 0\t")
		if _, err := os.Stat(filepath.Join(repository, name, ".git")); err != nil {
			continue
		}
		if err := h.checkOut(filepath.Join(repository, name), commit, filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("submodule %s: %w", name, err)
		}
	}
	return nil
}

// verify returns an error if one of paths, the inputs of the old version's build, leads into the working tree instead
// of the checkout. The old binary would then contain new code.
func (e export) verify(paths []string) error {
	for _, path := range paths {
		target, err := filepath.EvalSymlinks(path)
		if err == nil && strings.HasPrefix(target+"/", e.worktree+"/") && !strings.HasPrefix(target+"/", e.top+"/") {
			return fmt.Errorf("it would read %s from the working tree. Use a relative path in the replace directive, "+
				"workspace, link or flag that leads there, and do not set GOWORK to a file", target)
		}
	}
	return nil
}
