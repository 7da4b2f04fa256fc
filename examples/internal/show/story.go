package show

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A Step is one part of a demo. An error ends the demo.
type Step func(context.Context) error

// A Story is what one demo does.
type Story struct {
	Setup []Step // they start no server, so their failure leaves no files
	Steps []Step

	// Stop stops all that the steps have started, however far they got. With Scene.Keep it is not called.
	Stop func()

	// Summary holds the results, and is the output with Scene.JSON. It embeds an Outcome.
	Summary interface{ outcome() *Outcome }

	// Print prints the results for people. It may be nil.
	Print func()
}

// An Outcome is the part of the results that all demos have.
type Outcome struct {
	OK       bool     `json:"ok"`
	Problems []string `json:"problems"`
	Dir      string   `json:"dir"`
	Kept     bool     `json:"kept"` // the servers are still running
}

func (o *Outcome) outcome() *Outcome { return o }

// Problem records that something did not go as promised. The demo continues, and fails in the end.
func (o *Outcome) Problem(format string, args ...any) {
	o.Problems = append(o.Problems, fmt.Sprintf(format, args...))
}

// NewCommand returns the command "demo". It calls tell once the flags are parsed, and plays that story.
func (s *Scene) NewCommand(short, long string, tell func() (Story, error)) *cobra.Command {
	return &cobra.Command{
		Use:   "demo",
		Short: short,
		Long:  long,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			story, err := tell()
			if err != nil {
				return err
			}

			ctx := cmd.Context()
			err = s.play(ctx, story, cmd.OutOrStdout())
			if ctx.Err() != nil {
				cmd.PrintErrln("demo: interrupted; everything it started has ended and its files are gone")
				cmd.SilenceErrors = true // the message above is enough
			}
			return err
		},
	}
}

// RunIfAsked runs demo and exits, if that command is the first argument. An example calls it in the init function of
// its demo, so that the files of its server do not mention the demo.
func RunIfAsked(product string, demo *cobra.Command) {
	if len(os.Args) < 2 || os.Args[1] != "demo" {
		return
	}

	root := &cobra.Command{Use: product, SilenceUsage: true}
	root.SetErrPrefix("error:") // consistent with the upgrade commands
	root.SetFlagErrorFunc(upgradecmd.FlagError)
	root.AddCommand(demo)

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := upgradecmd.Execute(ctx, root)
	stop()
	os.Exit(code)
}

// play runs a story in a new directory, and reports to stdout. It removes the directory afterwards, unless the servers
// keep running or the files are needed to debug a failure.
func (s *Scene) play(ctx context.Context, story Story, stdout io.Writer) (err error) {
	s.Out = stdout
	if s.JSON {
		s.Out = io.Discard
	}
	s.Dir, err = os.MkdirTemp("", s.Product+"-demo-")
	if err != nil {
		return err
	}
	s.Binary = filepath.Join(s.Dir, s.InstallDir, s.Product)

	outcome := story.Summary.outcome()
	*outcome = Outcome{Problems: []string{}, Dir: s.Dir}
	err = RunSteps(ctx, story.Setup...)
	setUp := err == nil
	if setUp {
		err = RunSteps(ctx, story.Steps...)
	}
	if err != nil {
		outcome.Problem("%v", err)
		awaitInterrupt(ctx, err)
	}

	interrupted := ctx.Err() != nil
	outcome.Kept = s.Keep && setUp && !interrupted
	if !outcome.Kept {
		story.Stop()
	}
	outcome.OK = len(outcome.Problems) == 0

	switch {
	case outcome.Kept:
	case outcome.OK, interrupted, !setUp:
		os.RemoveAll(s.Dir)
	default:
		s.Say("✗", "left for a look: %s", s.Dir)
	}

	if interrupted {
		return ctx.Err()
	}
	if !setUp && !s.JSON {
		return err
	}
	return s.Report(story, stdout)
}

// RunSteps runs steps in order, until one fails.
func RunSteps(ctx context.Context, steps ...Step) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Report prints the results of a story, and returns an error that lists its problems, if any.
func (s *Scene) Report(story Story, stdout io.Writer) error {
	if s.JSON {
		if err := printJSON(stdout, story.Summary); err != nil {
			return err
		}
	} else if story.Print != nil {
		story.Print()
	}

	if outcome := story.Summary.outcome(); !outcome.OK {
		return errors.New("not as promised: " + strings.Join(outcome.Problems, "; "))
	}
	return nil
}
