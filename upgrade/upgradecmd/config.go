package upgradecmd

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	shellquote "github.com/kballard/go-shellquote"
	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/download"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/release"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A Config adapts the upgrade commands to your application. The zero value is valid: endpoints and tokens then come
// only from flags and the environment.
type Config struct {
	// Name is the name of the parent command; "upgrade" if empty.
	Name string

	// Program is the name that operators type to run your binary. Every suggested command line starts with it. If
	// empty, it is the name of the root command, or the base name of os.Args[0] if the upgrade command is itself the
	// root. A terminal gets the path by which that binary was run.
	Program string

	// Product is the product name that release archives must have. The pack command writes it by default. If empty,
	// inspect accepts any product, and pack requires --product.
	Product string

	// Endpoints lists the default server URLs, such as https://127.0.0.1:8092. They are tried in order if neither a
	// flag nor the environment specifies any.
	Endpoints []string

	// EnvPrefix is the prefix of the environment variables that the commands read. Both "KVD" and "KVD_" select
	// KVD_ENDPOINTS and so on. If empty, it is "LEADERLAST".
	EnvPrefix string

	// MaxArchive is the archive size limit in bytes for the inspect command, which contacts no server. Set it to your
	// servers' upgrade.Config.MaxArchive. The other commands get the limit from the server.
	MaxArchive int64

	// Connect returns the client configuration for the servers in t. Use it to log in, and to set up TLS and the API's
	// path prefix. It is called once for each command that needs a server, and must not write to stdout. Set Refresh in
	// the result if a server restart can invalidate the credentials.
	//
	// If Connect is nil, the endpoints are used as they are, and the token from --token-file, if any, is sent as a
	// bearer token.
	Connect func(ctx context.Context, t Target) (httpapi.ClientConfig, error)

	machine     *term.Machine // replaces the real one in tests
	localServer localServer   // likewise
}

// A Target holds the connection settings from a command's flags and environment. It is passed to [Config.Connect].
type Target struct {
	Endpoints []string // the servers' base URLs; never empty
	Token     string   // the token from --token-file; "" if that flag is not set

	// CAFile is the CA certificate file from --ca-file, or "". The commands apply it themselves if the Transport that
	// Connect returns is nil or an *http.Transport. Connect needs it only to send its own requests, or to configure
	// another kind of Transport.
	CAFile string

	// Completing is set during shell completion. Connect must then not prompt, and should return within a second.
	Completing bool
}

// New returns the upgrade command with all its subcommands. Add it to your root command with AddCommand, or execute it
// directly.
//
// It has the persistent flags --endpoint, --token-file, --ca-file, --output (-o), --progress, --timeout, --yes and
// --no-color. A parent must not have persistent flags with the same names.
func New(c Config) *cobra.Command {
	c.Name = cmp.Or(c.Name, "upgrade")
	t := &tree{Config: c, Machine: term.ThisMachine()}
	if c.machine != nil {
		t.Machine = *c.machine
	}

	group := t.group()
	t.root = group
	group.SetHelpFunc(t.help)
	addGroup(group, "Upgrade Commands:", t.status(), t.check(), t.plan(), t.stage(), t.start(), t.commit(), t.history(),
		t.available(), t.latest(), t.auto(), t.restart(), t.drain())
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

// ServerFlags lets one of your own commands connect to the server as the upgrade commands do. It adds --endpoint,
// --token-file and --ca-file to cmd and its subcommands. The returned function builds a client configuration from those
// flags and c; its errors are of type [*ExitError].
func ServerFlags(c Config, cmd *cobra.Command) func(ctx context.Context, cmd *cobra.Command) (httpapi.ClientConfig, error) {
	t := &tree{Config: c, Machine: term.ThisMachine(), root: cmd}
	t.addServerFlags(cmd)
	return func(ctx context.Context, cmd *cobra.Command) (httpapi.ClientConfig, error) {
		o := t.server(cmd)
		config, err := t.clientConfig(ctx, o, Target{Endpoints: o.endpoints})
		if err == nil {
			_, err = httpapi.NewClient(config) // validates the addresses
		}
		if err != nil {
			return config, &ExitError{Code: codeOf(ctx, err), Err: err}
		}
		return config, nil
	}
}

// A tree holds the upgrade command and the state that its subcommands share.
type tree struct {
	Config
	term.Machine
	root *cobra.Command
}

// path returns the upgrade command as the operator types it, such as "provd upgrade".
func (t *tree) path() string {
	program, subcommands, isMounted := strings.Cut(t.root.CommandPath(), " ")
	if !isMounted {
		program = filepath.Base(os.Args[0])
	}

	// A person pastes the suggestions, and the binary may not be in PATH.
	isThisBinary := program == filepath.Base(os.Args[0]) || program == filepath.Base(binfile.Original(os.Args[0]))
	if isThisBinary && t.Stream(t.root.OutOrStdout(), true).TTY {
		program = term.Clean(shellquote.Join(os.Args[0]))
	}
	return strings.TrimSpace(cmp.Or(t.Program, program) + " " + subcommands)
}

// typed returns the subcommand cmd as the operator types it, such as "provd upgrade status".
func (t *tree) typed(cmd *cobra.Command) string {
	return t.path() + strings.TrimPrefix(cmd.CommandPath(), t.root.CommandPath())
}

// hint returns a command line to suggest for the subcommand in words, ready to paste. It repeats the connection flags
// and the applicable run options of cmd, but not the credentials in a URL.
func (t *tree) hint(cmd *cobra.Command, words ...string) string {
	if !local(words) {
		words = append(words, serverFlags(cmd, words)...)
	}
	words = t.echoRunFlags(cmd, words)
	for i, w := range words {
		if download.IsURL(w) {
			w = secret.Address(w)
		}
		words[i] = term.Clean(w)
	}
	return t.path() + " " + shellquote.Join(words...)
}

// serverFlags returns the connection flags that cmd was given, except those that the command line existing already has.
func serverFlags(cmd *cobra.Command, existing []string) (words []string) {
	for _, name := range []string{"endpoint", "token-file", "ca-file"} {
		if f := cmd.Flags().Lookup(name); f != nil && !slices.Contains(existing, "--"+name) {
			words = withFlag(words, f)
		}
	}
	return words
}

// local reports whether the subcommand in words works without a server, so that a suggested command line needs no
// connection flags.
func local(words []string) bool {
	switch words[0] {
	case "pack", "keygen", "sign", "inspect", "put-back", "repaired", "publish", "feed":
		return true
	}
	return false
}
