package upgradecmd

import (
	"context"
	"slices"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

const unchangedFlag = "schema-unchanged"

// migration returns the version whose NoWayBack has left no member of a fleet in service; "" if there is none.
func migration(s api.Status) string {
	if s.Fleet == nil {
		return ""
	}
	return s.Fleet.Migration
}

// migrationLines name the commands that end such an outage.
func migrationLines(v term.View, s api.Status) []string {
	version := term.Clean(migration(s))
	if version == "" {
		return nil
	}
	text := "No member serves: " + version + " has called NoWayBack, and is not ready anywhere. If it has failed:"
	return append(term.Wrap("", "  ", text, v.Width),
		"  Install a fixed release:  "+v.Hint("FILE"),
		"  Or, if it has not changed the schema:  "+v.Hint("cancel", "--"+unchangedFlag, version))
}

// rescueLines are the commands that a watch shows once a member has not come back from its restart.
func rescueLines(v term.View, s api.Status) []string {
	if !slices.ContainsFunc(s.Members, func(m api.StatusMember) bool { return mayHang(v, m) }) {
		return nil
	}
	return append(hangLines(v, s), migrationLines(v, s)...)
}

// declareUnchanged is "cancel --schema-unchanged VERSION".
func (s *session) declareUnchanged(ctx context.Context, c client, before api.Status) error {
	version := flagText(s.cmd, unchangedFlag)
	if version == "" {
		return usagef("--%s needs the version whose migration has failed", unchangedFlag)
	}
	shown, who := term.Clean(version), "A member that does not answer"
	if silent := down(before); len(silent) > 0 {
		who += " (" + abridged(silent) + ")"
	}
	risk := who + " may still be migrating. Stop it, and check the schema in the database first."
	err := s.confirm(ctx, consent{
		unasked:  "there is no terminal to ask on whether " + shown + " has left the schema unchanged\n" + risk,
		to:       "To declare it unasked",
		means:    []string{"Older binaries will serve again, and may damage the data if the schema has changed.", risk},
		question: "Is the schema unchanged? Type the version, " + shown + ": ",
		word:     []string{version},
		not:      "is not the version, " + shown,
		stays:    "if the schema has changed, install a fixed release:  " + s.tree.hint(s.cmd, "FILE"),
	})
	if err != nil {
		return err
	}
	s.ifLeft("Whether it was declared is not known.", "Look:  "+s.tree.hint(s.cmd, "status"))
	if err := c.DeclareSchemaUnchanged(ctx, version); err != nil {
		return err
	}
	s.reporter.done(step{"declared", "the schema is unchanged; the NoWayBack of " + shown + " no longer holds",
		map[string]any{"version": version}})
	now, err := c.Status(ctx)
	s.stay(func(v term.View) []string {
		if err == nil && migration(now) != "" { // an earlier release has called it too
			return migrationLines(v, now)
		}
		return []string{"See who still runs it:  " + v.Hint("status")}
	})
	return nil
}
