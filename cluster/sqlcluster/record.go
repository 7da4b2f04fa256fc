package sqlcluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
)

// record implements tracking.Store.
type record struct{ *Fleet }

func (r record) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if err := tracking.Check(key, nil); err != nil {
		return nil, "", err
	}
	var (
		value []byte
		rev   string
	)
	err := r.db.run(ctx, r.db.work, &statement{
		text: ` SELECT r.value, coalesce(r.revision, '') FROM here LEFT JOIN @record r ON r.fleet = $1 AND r.key = $2`,
		args: []any{key}, into: []any{&value, &rev},
	})
	if err != nil {
		return nil, "", fmt.Errorf("sqlcluster: load %s: %w", key, err)
	}
	return value, tracking.Revision(rev), nil
}

// Swap implements tracking.Store: it writes value if key still has the revision old. The new revision ends in a random
// tag, by which Swap recognizes its own write even after a retry.
func (r record) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if err := tracking.Check(key, value); err != nil {
		return "", err
	}
	if old != "" && tracking.Check(string(old), nil) != nil {
		// This store never issued old, and PostgreSQL may reject it as text. Use a valid text that matches no revision.
		old = "foreign"
	}

	var rev string // the key's revision after the statement, whichever swap wrote it
	tag := newTag()

	// $2 is the key, $3 the revision old, $4 the tag, and $5 the value. The statement has these steps:
	//   - found reads the key's revision. Comparing that first lets most conflicts fail without a lock.
	//   - head increments the fleet's counter. Its lock is held until the commit, so revisions become visible in order.
	//   - replaced or added writes the value. Each checks the key's row again, which is the decisive comparison.
	swap := &statement{
		text: `,
		found AS (SELECT coalesce((SELECT revision FROM @record WHERE fleet = $1 AND key = $2), '') AS revision FROM here),
		head AS (UPDATE @heads SET rev = rev + 1, tag = $4 WHERE fleet = $1 AND $3::text = (TABLE found) RETURNING rev, tag),
		replaced AS (UPDATE @record SET revision = head.rev || '-' || head.tag, value = $5::bytea FROM head
			WHERE fleet = $1 AND key = $2 AND revision = $3 RETURNING revision),
		added AS (INSERT INTO @record (fleet, key, revision, value) SELECT $1, $2, rev || '-' || tag, $5 FROM head WHERE $3 = ''
			ON CONFLICT DO NOTHING RETURNING revision)` + logChange("record", "ARRAY[$2]") + `
		SELECT coalesce((TABLE replaced), (TABLE added), (TABLE found)) FROM here`,
		args: []any{key, string(old), tag, append([]byte{}, value...)},
		into: []any{&rev},
	}
	if err := r.db.run(ctx, r.db.work, swap); err != nil {
		return "", fmt.Errorf("sqlcluster: swap %s: %w", key, err)
	}

	// The swap has succeeded if the key's revision ends in this call's tag.
	if strings.HasSuffix(rev, "-"+tag) {
		r.poller.swapped()
		return tracking.Revision(rev), nil
	}
	if swap.repeated {
		// The statement was retried. An earlier attempt may have succeeded, and another swap replaced its value since.
		err := errors.New("the connection to the database broke, and it is not known whether the value was written")
		return "", fmt.Errorf("sqlcluster: swap %s: %w", key, err)
	}
	return "", fmt.Errorf("sqlcluster: swap %s: %w", key, tracking.ErrConflict)
}

func (r record) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	keys, now, err := r.poller.wait(ctx, string(since))
	if err != nil {
		return nil, "", fmt.Errorf("sqlcluster: wait for the record: %w", err)
	}
	return keys, tracking.Revision(now), nil
}
