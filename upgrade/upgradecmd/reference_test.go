package upgradecmd

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const referenceIntro = `# Command reference

<!-- Generated from the help. To update: go test ./upgrade/upgradecmd -run CommandReference -update -->

The server binary is named app here. The application can change the prefix LEADERLAST of the environment
variables. All commands share the [common flags](#common-flags) and the exit codes listed under [upgrade](#upgrade);
[upgrade status](#upgrade-status) has additional codes. Each command's help also has examples.

If a single-valued flag is given different values, the command warns and uses the last one. Repeating --waves or
--window exits 2 instead.

`

func TestCommandReference(t *testing.T) {
	group := New(Config{})
	(&cobra.Command{Use: "app"}).AddCommand(group)
	commands := withSubcommands(group)
	shared := sharedFlags(commands)

	var index []string
	sections := ""
	for _, cmd := range commands {
		name := strings.TrimPrefix(cmd.CommandPath(), "app ")
		if cmd.Parent() == group {
			index = append(index, fmt.Sprintf("[%s](#upgrade-%[1]s)", cmd.Name()))
		}
		sections += "\n## " + name + "\n\n" + referenceSection(cmd, shared)
	}
	want := referenceIntro + strings.Join(index, ",\n") + "\n" +
		"\n## Common flags\n" + flagTable(flagRows(group.PersistentFlags())) +
		"\n## Shared flags\n\nEach command lists which of these it accepts.\n" + flagTable(shared) + sections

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

// withSubcommands returns cmd and all commands below it.
func withSubcommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, withSubcommands(sub)...)
	}
	return all
}

// sharedFlags returns the flags that several commands have with the same meaning. If a name has several such meanings,
// only the first is shared, so that the name identifies its row.
func sharedFlags(commands []*cobra.Command) (shared []flagRow) {
	uses := map[flagRow]int{}
	for _, cmd := range commands {
		for _, row := range flagRows(cmd.LocalNonPersistentFlags()) {
			uses[row]++
			nameIsTaken := slices.ContainsFunc(shared, func(other flagRow) bool { return other.name == row.name })
			if uses[row] == 2 && !nameIsTaken {
				shared = append(shared, row)
			}
		}
	}
	slices.SortFunc(shared, func(a, b flagRow) int { return strings.Compare(a.name, b.name) })
	return shared
}

func referenceSection(cmd *cobra.Command, shared []flagRow) string {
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

	var own []flagRow
	var sharedNames []string
	for _, row := range flagRows(cmd.LocalNonPersistentFlags()) {
		if slices.Contains(shared, row) {
			sharedNames = append(sharedNames, "`--"+row.name+"`")
		} else {
			own = append(own, row)
		}
	}

	text += flagTable(own)
	if len(sharedNames) > 0 {
		text += "\n[Shared flags](#shared-flags): " + strings.Join(sharedNames, ", ") + "\n"
	}
	return text
}

// A flagRow describes a flag in the reference.
type flagRow struct{ name, syntax, usage string }

func flagRows(flags *pflag.FlagSet) (rows []flagRow) {
	flags.VisitAll(func(f *pflag.Flag) {
		value, usage := pflag.UnquoteUsage(f)
		syntax := strings.TrimSpace("--" + f.Name + " " + strings.TrimSuffix(value, "Array"))
		if f.Shorthand != "" {
			syntax = "-" + f.Shorthand + ", " + syntax
		}
		if f.Value.Type() == "string" && f.DefValue != "" {
			usage += " (default: " + f.DefValue + ")"
		}
		rows = append(rows, flagRow{name: f.Name, syntax: syntax, usage: usage})
	})
	return rows
}

func flagTable(rows []flagRow) string {
	if len(rows) == 0 {
		return ""
	}
	text := "\n| Flag | Description |\n|---|---|\n"
	for _, row := range rows {
		text += "| `" + row.syntax + "` | " + row.usage + " |\n"
	}
	return text
}
