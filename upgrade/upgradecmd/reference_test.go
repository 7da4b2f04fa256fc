package upgradecmd

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const referenceIntro = `# Command reference

<!-- Generated from the help. To update: go test ./upgrade/upgradecmd -run CommandReference -update -->

The examples use a server binary named app. The application can change the prefix LEADERLAST of the environment
variables. All commands share the [common flags](#common-flags) and the exit codes listed under [upgrade](#upgrade);
[upgrade status](#upgrade-status) has additional codes.

If a single-valued flag is given different values, the command warns and uses the last one. Repeating --waves or
--window exits 2 instead.

`

func TestCommandReference(t *testing.T) {
	group := New(Config{})
	(&cobra.Command{Use: "app"}).AddCommand(group)
	index, sections := "| Command | Purpose |\n|---|---|\n", ""
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		name := strings.TrimPrefix(cmd.CommandPath(), "app ")
		index += fmt.Sprintf("| [%s](#%s) | %s |\n", name, strings.ReplaceAll(name, " ", "-"), cmd.Short)
		sections += "\n## " + name + "\n\n" + referenceSection(t, cmd)
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(group)
	want := referenceIntro + index + "\n## Common flags\n" + flagTable(group.PersistentFlags()) + sections
	for code, name := range exitNames {
		if !regexp.MustCompile(fmt.Sprintf(`\b%d +%s `, code, name)).MatchString(want) {
			t.Errorf("no help text lists exit code %d %s", code, name)
		}
	}
	path := filepath.Join(here, "../../docs/reference/commands.md")
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("docs/reference/commands.md is stale (%v); run this test with -update", err)
	}
}

func referenceSection(t *testing.T, cmd *cobra.Command) string {
	cmd.SetOut(io.Discard)
	if err := cmd.Help(); err != nil { // fills in the examples
		t.Fatal(err)
	}
	text := "Usage: `" + cmd.UseLine() + "`\n"
	if len(cmd.Aliases) > 0 {
		text += "\nAlias: `" + strings.Join(cmd.Aliases, "`, `") + "`\n"
	}
	code := regexp.MustCompile(`--[a-z-]+|bin/<os>/<arch>/<name>`)
	for paragraph := range strings.SplitSeq(cmd.Long, "\n\n") {
		if strings.Contains(paragraph, "\n  ") {
			text += "\n```text\n" + paragraph + "\n```\n"
		} else {
			text += "\n" + code.ReplaceAllString(paragraph, "`$0`") + "\n"
		}
	}
	examples := strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n")
	return text + flagTable(cmd.LocalNonPersistentFlags()) + "\n```sh" + examples + "\n```\n"
}

func flagTable(flags *pflag.FlagSet) string {
	if !flags.HasFlags() {
		return ""
	}
	text := "\n| Flag | Description |\n|---|---|\n"
	flags.VisitAll(func(f *pflag.Flag) {
		value, usage := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + strings.TrimSuffix(value, "Array"))
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		if f.Value.Type() == "string" && f.DefValue != "" {
			usage += " (default: " + f.DefValue + ")"
		}
		text += "| `" + name + "` | " + usage + " |\n"
	})
	return text
}
