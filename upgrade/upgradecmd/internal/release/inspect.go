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
	"github.com/leaderlast/leaderlast/upgrade/internal/release/filekind"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t Config) inspect() *cobra.Command {
	cmd := cli.Leaf("inspect ARCHIVE", "List and verify the contents of an archive",
		`Verify the digests, layout, manifest and signature as a server does. Without
--pub, signatures are listed but not verified. Exits 0 if a server with these
keys would accept the archive, 3 if it is invalid, and 6 if it is not trusted.
With --binary, the argument is a binary, which is not started: show the version
of the upgrade library in it.`)
	cmd.Flags().Bool("binary", false, "show the library version of a binary instead")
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

	Libraries map[string]string `json:"library_versions,omitempty"` // of the server binaries, by path
}

// runInspect implements the inspect command, which verifies a release archive as a server would and lists its contents.
// Signatures are verified only with --pub.
func runInspect(ctx context.Context, s *Session, args []string) error {
	if isBinary, _ := s.Cmd.Flags().GetBool("binary"); isBinary {
		return inspectBinary(s, args)
	}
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
	checkSignatures := len(policy.Keys) > 0
	policy.AllowUnsigned = !checkSignatures

	file, err := s.Open(ctx, args[0], func(size int64) error { return checkSize(size, policy.MaxSize) })
	if err != nil {
		return err
	}
	defer file.Close()

	// Complete the policy from the archive itself. A policy must name a product, so "unknown" is the last resort.
	policy.Product = cmp.Or(policy.Product, file.manifest().Product, "unknown")
	policy.Program, policy.Platforms = file.serverBinary(cli.FlagText(s.Cmd, "program"), s.serverNames(policy.Product))

	s.Progress("checking " + term.Clean(args[0]))
	result := inspectResult{
		File:       args[0],
		Program:    policy.Program,
		Checked:    checkSignatures,
		Signatures: file.Head.Signers(),
	}
	err = file.check(ctx, policy, func(verified archive.Verified) (err error) {
		result.Release = verified.Release()
		result.Libraries, err = serverLibraries(ctx, verified, policy.Program)
		return err
	})
	if err != nil {
		return err
	}

	names := slices.Collect(maps.Keys(file.Head.Sizes))
	result.Unused = filekind.Of(names, []string{result.Program}).Unused
	s.Result(result, func() []string { return inspectText(s, result) })
	return nil
}

// checkSize returns an error if the size of an archive exceeds limit.
func checkSize(size, limit int64) error {
	if size <= limit {
		return nil
	}
	return &archive.Error{
		Reason: archive.TooLarge,
		Limit:  archive.LimitSize,
		Detail: fmt.Sprintf("it has %d bytes, more than the %d allowed", size, limit),
	}
}

// inspectText returns the output of the inspect command: a summary of the archive, and a table of its files.
func inspectText(s *Session, r inspectResult) []string {
	head := term.Wrap("", "  ", inspectSummary(r), s.View.Width)

	var footer []string
	var table term.Table
	for _, f := range r.Release.Files {
		isBinary := f.Platform.OS != ""
		role := "other"
		switch {
		case slices.Contains(r.Unused, f.Name):
			role = "not installed"
		case isBinary && path.Base(f.Name) == r.Program:
			role = "server"
		case isBinary:
			role = "companion"
			footer = []string{"A server installs a companion only if its Companions setting names it."}
		}
		table.Add("  "+term.Clean(f.Name), term.SizeText(f.Size), term.ShortDigest(string(f.Digest), 6, 4), role)
	}

	return slices.Concat(head, table.Lines(), libraryLines(r.Libraries), footer)
}

// inspectSummary describes an archive on one line: its release, counter, signers and expiry.
func inspectSummary(r inspectResult) string {
	signed := inspectedSignersText(r)
	manifest := r.Release.Manifest
	text := screen.ReleaseText(r.Release)
	if manifest.Counter > 0 {
		text += fmt.Sprintf("  counter %d", manifest.Counter)
	}
	text += "  " + signed + "  layout ok"
	if !manifest.Expires.IsZero() {
		text += "  " + screen.ValidText(manifest)
	}
	return text
}

// inspectedSignersText names the signers that were verified or, if the signatures were not checked, those that the
// archive claims.
func inspectedSignersText(r inspectResult) string {
	const unsigned = false // SignedText also recognizes an unsigned archive by its empty list of signers
	if r.Checked {
		return screen.SignedText(r.Release.SignedBy, unsigned)
	}

	text := screen.SignedText(r.Signatures, unsigned)
	if len(r.Signatures) > 0 {
		text += " (not checked: give --pub)"
	}
	return text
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

// serverBinary returns the name of the server binary in the archive, and the platforms that it is built for.
// programFlag is the value of --program. usualNames are the names under which servers look for their binary.
func (a *Archive) serverBinary(programFlag string, usualNames []string) (string, []archive.Platform) {
	platformsOf := map[string][]archive.Platform{}
	for name := range a.Head.Sizes {
		if platform, base, ok := platformIn(name); ok {
			platformsOf[base] = append(platformsOf[base], platform)
		}
	}

	binary := programFlag
	if binary == "" {
		binary = detectServer(platformsOf, usualNames)
	}

	platforms := platformsOf[binary]
	if platforms == nil {
		// The archive has no such binary. Return all the archive's platforms, so that the caller's check of them
		// reports the binary as missing.
		for _, others := range platformsOf {
			platforms = append(platforms, others...)
		}
	}
	slices.SortStableFunc(platforms, func(x, y archive.Platform) int { return strings.Compare(x.String(), y.String()) })
	return binary, slices.Compact(platforms)
}

// detectServer returns the name of the server binary, given the platforms for which each file name exists. That is the
// last of the usual names in servers that exists, or else the name that exists for the most platforms.
func detectServer(platformsOf map[string][]archive.Platform, servers []string) string {
	binary := ""
	for _, name := range slices.Backward(servers) {
		if platformsOf[binary] == nil {
			binary = name
		}
	}
	if platformsOf[binary] != nil {
		return binary
	}

	for name, platforms := range platformsOf {
		most := len(platformsOf[binary])
		winsTie := len(platforms) == most && name < binary // so that the order of the map does not matter
		if len(platforms) > most || winsTie {
			binary = name
		}
	}
	return binary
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
