// Package release has the commands that make releases: keygen, pack, sign, inspect, publish and feed. They contact
// no server. Package upgradecmd mounts them and handles the common flags, signals, errors and exit codes.
package release

import (
	"context"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A Config connects the commands to their parent.
type Config struct {
	Product string                                          // default of --product
	Run     func(Body) func(*cobra.Command, []string) error // returns the RunE of a command
}

// A Body implements a command.
type Body func(ctx context.Context, s *Session, args []string) error

// A Session is the environment of one execution of a command.
type Session struct {
	Cmd           *cobra.Command
	Path, Product string // Path is the parent command as typed: "kvd upgrade"
	MaxArchive    int64
	View          term.View // of stdout
	Interactive   bool

	Getenv      func(name string) string
	Progress    func(activity string)
	OnInterrupt func(lines ...string)                   // sets the message for Ctrl-C and --timeout
	Result      func(object any, lines func() []string) // prints object as JSON, or lines as text
	AskSecret   func(ctx context.Context, prompt string) (string, error)
	Confirm     func(ctx context.Context, hazards []string) error // asks before a feed may strand servers
	Open        func(ctx context.Context, name string, admit func(size int64) error) (*Archive, error)
}

// serverNames returns the file names under which servers look for their binary: the product's, and this command's.
func (s *Session) serverNames(product string) []string {
	own, _, _ := strings.Cut(s.Path, " ")
	return []string{product, own}
}

// An Archive is an open local archive that has been scanned.
type Archive struct {
	*os.File
	Size   int64
	Digest archive.Digest // empty if the command needs only the head
	Head   archive.Head
}

// Commands returns the release commands.
func Commands(t Config) []*cobra.Command {
	return []*cobra.Command{t.keygen(), t.pack(), t.sign(), t.inspect(), t.publish(), t.feed()}
}
