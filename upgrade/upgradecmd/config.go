package upgradecmd

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	shellquote "github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/release"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A Config adapts the commands to your program. The zero Config works: endpoints and
// tokens then come only from flags and the environment.
type Config struct {
	// Name of the group of commands; "upgrade" if empty.
	Name string

	// Program is what operators type to run the program. It begins every command that is
	// printed for them. If empty, it is the name of the root command, or the base name of
	// os.Args[0] if the group is itself the root.
	Program string

	// Product is the product that archives must be for. pack writes it into them unless
	// told otherwise. If empty, inspect accepts any product, and pack requires --product.
	Product string

	// Endpoints are servers, such as https://127.0.0.1:8092, to be tried in order
	// when neither a flag nor the environment names any.
	Endpoints []string

	// EnvPrefix begins the names of the environment variables that are read: KVD_ENDPOINTS
	// and so on for "KVD", or for "KVD_". If empty, it is "LEADERLAST".
	EnvPrefix string

	// MaxArchive is upgrade.Config.MaxArchive of your servers, for inspect, which asks none. The other commands
	// get it from the server.
	MaxArchive int64

	// Connect says how to reach a server. Here the host logs in, and sets up TLS and the
	// prefix of the handler. It is called once for each command that needs a server, and
	// must not write to stdout. If a server that has restarted does not accept the old
	// credentials, Refresh of the result gets new ones.
	//
	// If Connect is nil, the endpoints are used as they are, and the token of
	// --token-file, if any, is sent as a bearer token.
	Connect func(ctx context.Context, t Target) (httpapi.ClientConfig, error)

	machine *term.Machine // replaces the real one in tests
}

// A Target is the server that a command was told to speak to.
type Target struct {
	Endpoints []string // never empty
	Token     string   // from --token-file; "" if there was none

	// CAFile is that of --ca-file; "" if there was none. The commands use it themselves
	// if the Transport that Connect returns is nil or an *http.Transport. Connect needs
	// it only if it speaks to a server itself, or has another kind of Transport.
	CAFile string

	// Completing says that a shell completes a word. Ask the operator nothing then, and
	// answer within a second.
	Completing bool
}

// New returns the group of commands. Mount it into your own tree with AddCommand, or
// execute it as it is. The group has the persistent flags --endpoint, --token-file,
// --ca-file, --output (-o), --progress, --timeout, --yes and --no-color. A parent must
// not have persistent flags with the same names.
func New(c Config) *cobra.Command {
	if c.Name == "" {
		c.Name = "upgrade"
	}
	t := &tree{Config: c, Machine: term.ThisMachine()}
	if c.machine != nil {
		t.Machine = *c.machine
	}
	group := t.group()
	t.root = group
	group.SetHelpFunc(t.help)
	addGroup(group, "Upgrade Commands:", t.status(), t.check(), t.plan(), t.stage(), t.start(), t.commit(), t.history(),
		t.available(), t.latest(), t.auto(), t.restart())
	addGroup(group, "Recovery Commands:", t.pause(), t.resume(), t.cancel(), t.retry(), t.rollback(),
		t.putBack(), t.repaired(), t.unstage())
	addGroup(group, "Release Commands:", release.Commands(release.Config{Product: c.Product, Run: t.releaseVerb})...)
	for _, cmd := range append([]*cobra.Command{group}, group.Commands()...) {
		t.addRunFlags(cmd)
	}
	trackValues(group)
	return group
}

// addGroup adds commands that the help lists under one title.
func addGroup(parent *cobra.Command, title string, commands ...*cobra.Command) {
	parent.AddGroup(&cobra.Group{ID: title, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = title
		parent.AddCommand(cmd)
	}
}

// ServerFlags is for a command of your own that speaks to the same server. It adds
// --endpoint, --token-file and --ca-file to cmd and the commands below it. The function
// that it returns says how to reach the server, just as the upgrade commands do with c.
// Its error is an *ExitError.
func ServerFlags(c Config, cmd *cobra.Command) func(ctx context.Context, cmd *cobra.Command) (httpapi.ClientConfig, error) {
	t := &tree{Config: c, Machine: term.ThisMachine(), root: cmd}
	t.addServerFlags(cmd)
	return func(ctx context.Context, cmd *cobra.Command) (httpapi.ClientConfig, error) {
		o := t.server(cmd)
		config, err := t.clientConfig(ctx, o, Target{Endpoints: o.endpoints})
		if err == nil {
			_, err = httpapi.NewClient(config) // says how an address is written
		}
		if err != nil {
			return config, &ExitError{Code: codeOf(ctx, err), Err: err}
		}
		return config, nil
	}
}

// A tree is a group of commands and what they share.
type tree struct {
	Config
	term.Machine
	root *cobra.Command
}

// path is how the group is typed: "provd upgrade".
func (t *tree) path() string {
	path := t.root.CommandPath()
	if !t.root.HasParent() {
		program := t.Program
		if program == "" {
			program = filepath.Base(os.Args[0])
		}
		return program
	}
	if t.Program != "" {
		if _, rest, ok := strings.Cut(path, " "); ok {
			return t.Program + " " + rest
		}
	}
	return path
}

// typed is how a command of the group is typed.
func (t *tree) typed(cmd *cobra.Command) string {
	return t.path() + strings.TrimPrefix(cmd.CommandPath(), t.root.CommandPath())
}

// hint writes a command of the group so that it can be pasted as it stands: with
// the flags that led this command to its server.
func (t *tree) hint(cmd *cobra.Command, words ...string) string {
	if !local(words) {
		words = append(words, serverFlags(cmd, words)...)
	}
	words = t.echoRunFlags(cmd, words)
	for i, w := range words {
		words[i] = term.Clean(w)
	}
	return t.path() + " " + shellquote.Join(words...)
}

// serverFlags are the flags that led cmd to its server, without those that stand among the words already.
func serverFlags(cmd *cobra.Command, there []string) (words []string) {
	for _, name := range []string{"endpoint", "token-file", "ca-file"} {
		if f := cmd.Flags().Lookup(name); f != nil && !slices.Contains(there, "--"+name) {
			words = withFlag(words, f)
		}
	}
	return words
}

// local reports whether a command needs no server.
func local(words []string) bool {
	switch words[0] {
	case "pack", "keygen", "sign", "inspect", "put-back", "repaired", "publish", "feed":
		return true
	}
	return false
}
