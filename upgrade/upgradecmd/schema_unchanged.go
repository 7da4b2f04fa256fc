package upgradecmd

import (
	"context"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const unchangedFlag = "schema-unchanged"

// declareUnchanged implements "cancel --schema-unchanged VERSION". After confirmation, it declares that a failed
// migration changed nothing, so that older members may serve again.
func (s *session) declareUnchanged(ctx context.Context, c client, before *api.Status) error {
	version := flagText(s.cmd, unchangedFlag)
	if version == "" {
		return usagef("--%s needs the version whose migration has failed", unchangedFlag)
	}
	shown := term.Clean(version)

	who := "A member that does not respond"
	if down := situation.Down(before); len(down) > 0 {
		who += " (" + screen.Abridged(screen.Cleaned(down)) + ")"
	}
	risk := who + " may still be migrating. Stop it, and check the schema in the database first."
	err := s.confirm(ctx, confirmation{
		required:     "confirmation is required that " + shown + " has left the schema unchanged\n" + risk,
		withYesIntro: "To confirm without a terminal",
		consequences: []string{"Older binaries will serve again, and may damage the data if the schema has changed.", risk},
		question:     "Is the schema unchanged? Type the version, " + shown + ": ",
		accepted:     []string{version},
		mismatch:     "is not the version, " + shown,
		ifDeclined:   "if the schema has changed, install a fixed release:  " + s.tree.hint(s.cmd, "FILE"),
	})
	if err != nil {
		return err
	}

	s.onInterrupt("Whether it was declared is not known.", "Check:  "+s.tree.hint(s.cmd, "status"))
	if err := c.DeclareSchemaUnchanged(ctx, version); err != nil {
		return err
	}
	s.done("declared", "the schema is unchanged; the NoWayBack of "+shown+" no longer holds",
		map[string]any{"version": version})

	// Older members still may not serve if an earlier release also called NoWayBack.
	now, err := c.Status(ctx)
	stillBlocked := err == nil && situation.Migration(&now) != ""
	s.printText(func(v term.View) []string {
		if stillBlocked {
			summary := situation.In(&now)
			return append(screen.FindingLines(v, summary), screen.StepLines(v, &now, summary.Next)...)
		}
		return []string{"See which members still run it:  " + v.Hint("status")}
	})
	return nil
}
