package release

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/stable"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/filekind"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t Config) inspect() *cobra.Command {
	cmd := cli.Leaf("inspect ARCHIVE", "List and verify the contents of an archive",
		`Verify the digests, layout, manifest and signature as a server does. Without
--pub, signatures are listed but not verified. Exits 0 if a server with these
keys would accept the archive, 3 if it is invalid, and 6 if it is not trusted.`)
	cmd.Flags().StringArray("pub", nil, "trusted public key or key file (repeatable)")
	cmd.Flags().String("program", "", "name of the server binary in the archive (default: detected)")
	cmd.ValidArgsFunction = cli.CompleteArchive
	_ = cmd.RegisterFlagCompletionFunc("program", cobra.NoFileCompletions)
	cmd.RunE = t.Run(runInspect)
	return cmd
}

type inspectResult struct {
	File       string          `json:"file"`
	Program    string          `json:"program"`
	Checked    bool            `json:"signatures_checked"`
	Signatures []string        `json:"signatures"` // key IDs
	Release    archive.Release `json:"release"`
	Unused     []string        `json:"not_installed,omitempty"`
}

// runInspect implements the inspect command, which verifies a release archive as a server would and lists its contents.
// Signatures are verified only with --pub.
func runInspect(ctx context.Context, s *Session, args []string) error {
	if len(args) != 1 {
		return cli.Usagef("specify one archive to inspect")
	}
	policy := archive.Policy{Product: s.Product, MaxSize: cmp.Or(s.MaxArchive, archive.DefaultMaxSize)}
	for _, name := range cli.FlagList(s.Cmd, "pub") {
		key, err := archive.ReadPublicKey(name)
		if err != nil {
			return err
		}
		policy.Keys = append(policy.Keys, key)
	}
	checked := len(policy.Keys) > 0
	policy.AllowUnsigned = !checked
	file, err := s.Open(ctx, args[0], func(size int64) error {
		if size <= policy.MaxSize {
			return nil
		}
		return &archive.Error{Reason: archive.TooLarge, Limit: archive.LimitSize,
			Detail: fmt.Sprintf("it has %d bytes, more than the %d allowed", size, policy.MaxSize)}
	})
	if err != nil {
		return err
	}
	defer file.Close()
	// Without a manifest, CheckHead decides whether one is required.
	policy.Product = cmp.Or(policy.Product, file.manifest().Product, "unknown")
	policy.Program, policy.Platforms = file.serverBinary(cli.FlagText(s.Cmd, "program"), s.serverNames(policy.Product))
	s.Progress("checking " + term.Clean(args[0]))
	r := inspectResult{File: args[0], Program: policy.Program, Checked: checked, Signatures: file.Head.Signers()}
	if err := file.check(ctx, policy, func(v archive.Verified) error { r.Release = v.Release(); return nil }); err != nil {
		return err
	}
	r.Unused = filekind.Of(slices.Collect(maps.Keys(file.Head.Sizes)), []string{r.Program}).Unused
	s.Result(r, func() []string { return inspectText(s, r) })
	return nil
}

// inspectText returns the output of the inspect command: a summary of the archive, and a table of its files.
func inspectText(s *Session, r inspectResult) []string {
	v := s.View
	signed := screen.SignedText(r.Signatures, false)
	switch {
	case r.Checked:
		signed = screen.SignedText(r.Release.SignedBy, false)
	case len(r.Signatures) > 0:
		signed += " (not checked: give --pub)"
	}
	head := screen.ReleaseText(r.Release)
	if r.Release.Manifest.Counter > 0 {
		head += fmt.Sprintf("  counter %d", r.Release.Manifest.Counter)
	}
	head += "  " + signed + "  layout ok"
	if m := r.Release.Manifest; !m.Expires.IsZero() {
		head += "  " + screen.ValidText(m)
	}
	var footer []string
	t := term.Table{Right: map[int]bool{1: true}}
	for _, f := range r.Release.Files {
		role := "other"
		switch {
		case slices.Contains(r.Unused, f.Name):
			role = "not installed"
		case f.Platform.OS != "" && path.Base(f.Name) == r.Program:
			role = "server"
		case f.Platform.OS != "":
			role = "companion"
			footer = []string{"A server installs a companion only if its Companions setting names it."}
		}
		t.Add("  "+term.Clean(f.Name), term.SizeText(f.Size), term.ShortDigest(string(f.Digest), 6, 4), role)
	}
	return slices.Concat(term.Wrap("", "  ", head, v.Width), t.Lines(), footer)
}

// manifest returns the archive's release metadata without verifying its signature, or the zero value if it is missing
// or malformed.
func (a *Archive) manifest() archive.Manifest {
	var m archive.Manifest
	if json.Unmarshal(plaintext.Unix(a.Head.Manifest), &m) != nil {
		return archive.Manifest{}
	}
	return m
}

// serverBinary returns the name of the server binary in the archive, and the platforms that it is built for. The name
// is asked, from --program, if that is set. Otherwise it is the last of the usual names in servers that the archive
// has, or else the file that exists for the most platforms.
func (a *Archive) serverBinary(asked string, servers []string) (string, []archive.Platform) {
	platforms := map[string][]archive.Platform{}
	for name := range a.Head.Sizes {
		if p, base, ok := platformIn(name); ok {
			platforms[base] = append(platforms[base], p)
		}
	}
	binary := asked
	for _, name := range slices.Backward(servers) {
		if asked == "" && platforms[binary] == nil {
			binary = name
		}
	}
	if platforms[binary] == nil && asked == "" {
		for base, has := range platforms {
			if best := len(platforms[binary]); len(has) > best || len(has) == best && base < binary {
				binary = base
			}
		}
	}
	list := platforms[binary]
	if list == nil { // CheckHead reports the platforms that lack the binary
		for _, has := range platforms {
			list = append(list, has...)
		}
	}
	stable.Sort(list, func(x, y archive.Platform) int { return strings.Compare(x.String(), y.String()) })
	return binary, slices.Compact(list)
}

// check verifies the archive as a server does, in a temporary directory that exists while use runs.
func (a *Archive) check(ctx context.Context, p archive.Policy, use func(archive.Verified) error) error {
	if len(p.Platforms) == 0 {
		return &archive.Error{Reason: archive.NoPlatform, Detail: "it has no bin/<os>/<arch>/<name>"}
	}
	dir, err := os.MkdirTemp("", "inspect-*")
	if err != nil {
		return fmt.Errorf("unpack the archive: %w", err)
	}
	defer os.RemoveAll(dir)
	v, err := archive.Check(ctx, &scratch{dir, a}, a.Digest, p)
	if err != nil {
		return err
	}
	return use(v)
}
