package upgradecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	shellquote "github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

var (
	// advice matches a suggested command in a line of output, without any comment or following command.
	advice  = regexp.MustCompile(`provd (upgrade .*?)(?:   |  #| && |$)`)
	escapes = regexp.MustCompile(`\x1b\[[0-9;?]*[A-Za-z]|\r`)
	pasted  sync.Map // commands that were tried, and their errors
)

// checkAdvice fails t for each command in text that cannot be pasted, and counts the commands.
// All that a command writes in a test goes through it: see running.wait.
func checkAdvice(t *testing.T, text string) (found int) {
	t.Helper()
	for line := range strings.Lines(strings.ReplaceAll(text, " \\\n ", "")) {
		if !strings.Contains(line, "provd upgrade") {
			continue
		}
		line = strings.TrimSpace(escapes.ReplaceAllString(line, ""))
		if strings.HasPrefix(line, "$ ") || strings.Contains(line, " [flags]") || strings.Contains(line, " [command]") {
			continue
		}
		parts := []string{line}
		if strings.HasPrefix(line, "{") || strings.HasPrefix(line, `"`) { // JSON
			parts = strings.Split(strings.ReplaceAll(line, `\n`, `"`), `"`)
		}
		for _, m := range advice.FindAllStringSubmatch(strings.Join(parts, "   "), -1) {
			found++
			err, tried := pasted.Load(m[1])
			if !tried {
				err = paste(m[1])
				pasted.Store(m[1], err)
			}
			if err != nil {
				t.Errorf("%q cannot be pasted: %v\nIt stands in: %s", m[1], err, line)
			}
		}
	}
	return found
}

// paste splits a command line as a shell does, and has the real commands read it. Those that need a server run
// until they would connect; the others would change this machine, and only parse their flags.
func paste(line string) error {
	if bare := regexp.MustCompile(`'[^']*'|\\.`).ReplaceAllString(line, ""); strings.ContainsAny(bare, "$`;&|<>()*") {
		return errors.New("a shell would do more with it than split it")
	}
	words, err := shellquote.Split(line)
	if err != nil {
		return err
	}
	if words[1] == "FILE" {
		words[1] = "./FILE"
	}
	machine := term.ThisMachine()
	machine.Getenv = func(string) string { return "" }
	machine.Signals = func() (<-chan os.Signal, func()) { return nil, func() {} }
	machine.HungUp = nil
	machine.Unread = nil
	group := func() *cobra.Command {
		return New(Config{Product: "provd", Endpoints: []string{"https://provd.invalid"}, machine: &machine,
			Connect: func(context.Context, Target) (httpapi.ClientConfig, error) {
				return httpapi.ClientConfig{}, errors.New("so far")
			}})
	}
	cmd, rest, err := group().Find(words[1:])
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); errors.Is(err, pflag.ErrHelp) {
		return nil
	} else if err != nil || local(words[1:]) {
		return err
	}
	for i, word := range words { // these would be fetched or read before a server is asked
		if cli.IsStream(word) && !strings.HasPrefix(words[i-1], "--") {
			words[i] = "./FILE"
		}
	}
	if i := slices.Index(words, "--ca-file"); i > 0 {
		words = slices.Delete(words, i, i+2)
	}
	var out strings.Builder
	cmd = group()
	cmd.SetArgs(words[1:])
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	if ExitCode(cmd.ExecuteContext(context.Background())) == CodeUsage || strings.Contains(out.String(), "no effect") {
		return fmt.Errorf("it says: %s", out.String())
	}
	return nil
}

func TestPasteRefusesWrongCommands(t *testing.T) {
	for _, line := range []string{"status --wacth", "comit", "cancel now", "start --waves 1,,2", "inspect --key k a.zip", "start --plan ''",
		"pack --version 1$(id)", "retry --forget 'm1"} {
		if paste("upgrade "+line) == nil {
			t.Errorf("%s is taken", line)
		}
	}
}

// Golden files also hold screens that were drawn without a command.
func TestPrintedCommands(t *testing.T) {
	found := 0
	for _, text := range goldens(t) {
		if !strings.HasPrefix(text, "$ ") { // the others were checked before a terminal broke their lines
			found += checkAdvice(t, text)
		}
	}
	if found < 15 {
		t.Errorf("only %d commands are printed", found)
	}
}

// Every page of the help has examples, and each of them works.
func TestHelpExamples(t *testing.T) {
	var visit func(cmd *cobra.Command, words []string)
	visit = func(cmd *cobra.Command, words []string) {
		r := run(t, setup{args: append(slices.Clone(words), "--help")})
		_, examples, _ := strings.Cut(r.out.String(), "Examples:\n")
		if examples, _, _ = strings.Cut(examples, "\n\n"); checkAdvice(t, examples) == 0 {
			t.Errorf("%v has no example", words)
		}
		for _, sub := range cmd.Commands() {
			visit(sub, append(slices.Clone(words), sub.Name()))
		}
	}
	visit(New(Config{}), []string{"upgrade"})
}

// The examples of the commands for releases, in the order of their use, make a release and a feed.
func TestReleaseExamplesRun(t *testing.T) {
	stub := buildStub(t)
	t.Chdir(t.TempDir())
	save(t, "build/server", stub+answers("provd", "1.1.0"))
	for _, dir := range []string{"build", "dist"} {
		file := filepath.Join(dir, "bin", "linux", "amd64", "provd")
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(answers("provd", "1.1.0")), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	// Normally a terminal and GoReleaser supply these.
	more := map[string][]string{"keygen": {"--no-password"}, "publish": {"--version", "1.1.0"}}
	for _, name := range []string{"keygen", "pack", "sign", "inspect", "publish", "feed promote", "feed pause", "feed require", "feed renew",
		"feed withdraw", "feed mirror"} {
		for _, line := range examples(name) {
			words, err := shellquote.Split(strings.Replace(line, "URL", "site", 1))
			if err != nil {
				t.Fatal(err)
			}
			command(t, CodeOK, append(words, more[name]...)...)
		}
	}
}

// documented is a command in the docs: on a line of its own, or between backticks.
var documented = regexp.MustCompile("(?m)^(?:[A-Z]+=\\S+ )*(?:sudo .*)?[^\\s`]*?(?:kvd|hello|notes|shop) (upgrade .*)$|" +
	"`(?:[^`\n]*(?:kvd|hello|notes|shop) )?(upgrade [^`\n]*)`")

// Each command that the docs show can be pasted.
func TestCommandsInDocs(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range append(pages, "../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Skip(err) // the module was taken without them
		}
		for _, m := range documented.FindAllStringSubmatch(strings.ReplaceAll(string(text), "\\\n", ""), -1) {
			line, _, _ := strings.Cut(m[1]+m[2], " #")
			line, _, _ = strings.Cut(line, " < ")
			line, _, _ = strings.Cut(line, " && ")
			found++
			if err := paste(line); err != nil {
				t.Errorf("%s: %s: %v", page, line, err)
			}
		}
	}
	if found < 50 {
		t.Errorf("found %d commands in the docs", found)
	}
}
