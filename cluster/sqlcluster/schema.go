package sqlcluster

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// schemaVersion is the version of the tables below. A later version that only adds to them leaves the column needs
// unchanged, so that older binaries keep working during an upgrade and after a rollback.
const schemaVersion = "1"

// tablePrefix distinguishes the tables from the application's, if they share a schema.
const tablePrefix = "upgrade_"

type table struct{ name, definition string }

// tables returns all tables in the order of their creation. doc.go describes their contents.
func tables() []table {
	return []table{
		{"version", `(version integer PRIMARY KEY, needs integer NOT NULL)`},
		{"fleets", `(fleet text PRIMARY KEY, rev bigint NOT NULL, tag text NOT NULL, leader text NOT NULL, leaves bigint NOT NULL)`},
		{"heads", `(fleet text PRIMARY KEY, rev bigint NOT NULL, tag text NOT NULL)`},
		{"changes", `(fleet text, topic text, rev bigint, tag text NOT NULL, names text[] NOT NULL, PRIMARY KEY (fleet, topic, rev))`},
		// With free space in each page and no index on the times, a heartbeat touches no index.
		{"members", `(fleet text, id text, keys text[] NOT NULL, healthy boolean NOT NULL, since timestamptz NOT NULL,
			seen timestamptz NOT NULL, silent_after interval NOT NULL, evict_after interval NOT NULL, PRIMARY KEY (fleet, id))
			WITH (fillfactor = 50)`},
		{"record", `(fleet text, key text, revision text NOT NULL, value bytea NOT NULL, PRIMARY KEY (fleet, key))`},
		{"archives", `(id text PRIMARY KEY, fleet text NOT NULL, digest text, size bigint NOT NULL, expires timestamptz NOT NULL)`},
		// Archives are compressed already.
		{"chunks", `(archive text REFERENCES @archives ON DELETE CASCADE, n bigint, data bytea NOT NULL, PRIMARY KEY (archive, n));
			ALTER TABLE @chunks ALTER data SET STORAGE EXTERNAL`},
		{"readers", `(fleet text, slot integer, holder text NOT NULL, archive text NOT NULL, expires timestamptz NOT NULL,
			PRIMARY KEY (fleet, slot))`},
	}
}

// hasKeys is SQL for whether the tables have their nine primary keys and their foreign key, in the schema of the row f.
// pg_restore adds the keys after the rows. A write before that could duplicate a row, and so make the restore fail.
const hasKeys = `(SELECT count(*) FROM pg_catalog.pg_constraint WHERE contype IN ('p', 'f') AND conrelid = ANY (ARRAY(
	SELECT oid FROM pg_catalog.pg_class WHERE relname = ANY ('{upgrade_version,upgrade_fleets,upgrade_heads,
		upgrade_changes,upgrade_members,upgrade_record,upgrade_archives,upgrade_chunks,upgrade_readers}')
	AND relnamespace = (SELECT relnamespace FROM pg_catalog.pg_class WHERE oid = f.tableoid)))) >= 10`

// prepare checks the fleet's tables and initial rows, and creates the missing ones if the fleet is new. It fails if the
// database cannot be used.
func (d *database) prepare(ctx context.Context, conn *sql.Conn) error {
	var (
		standby, hasSchema bool
		present            string // the names of the existing tables, separated by spaces
	)
	err := conn.QueryRowContext(ctx, `SELECT pg_is_in_recovery(), EXISTS (SELECT FROM pg_catalog.pg_namespace WHERE nspname = $1::text),
		array_to_string(ARRAY(SELECT c.relname::text FROM pg_catalog.pg_class c, pg_catalog.pg_namespace n
			WHERE c.relnamespace = n.oid AND n.nspname = $1::text AND c.relname ~ '^`+tablePrefix+`[a-z]+$'), ' ')`,
		d.schema).Scan(&standby, &hasSchema, &present)
	if err != nil {
		return err
	}
	if standby {
		return errStandby
	}

	// Change nothing in tables that are too new for this binary.
	exists := func(t table) bool { return slices.Contains(strings.Fields(present), tablePrefix+t.name) }
	if exists(table{name: "version"}) {
		if err := d.checkVersion(ctx, conn); err != nil {
			return err
		}
	}

	if missing := slices.DeleteFunc(tables(), exists); len(missing) > 0 {
		// Recreating the tables of a fleet that has existed would hide the loss of its data.
		if d.expected.Load() { // an earlier statement has found the fleet
			return d.missingError("the table " + tablePrefix + missing[0].name + " is")
		}
		if err := d.create(ctx, conn, hasSchema, missing); err != nil {
			return err
		}
	}

	// The tables exist. Create the fleet's initial rows, unless they are already complete.
	complete, err := d.checkContents(ctx, conn)
	if err != nil || complete {
		return err
	}
	return d.createRows(ctx, conn)
}

// createRows inserts the row with the schema version and the initial rows of the fleet, unless they exist.
func (d *database) createRows(ctx context.Context, conn *sql.Conn) error {
	// Without NOT EXISTS, ON CONFLICT would wait for a transaction that is changing the row.
	_, err := conn.ExecContext(ctx, d.expand(`WITH
		v AS (INSERT INTO @version SELECT `+schemaVersion+`, `+schemaVersion+`
			WHERE NOT EXISTS (SELECT FROM @version) ON CONFLICT DO NOTHING),
		f AS (INSERT INTO @fleets (fleet, rev, tag, leader, leaves) SELECT $1::text, 0, $2::text, '', 0
			WHERE NOT EXISTS (SELECT FROM @fleets WHERE fleet = $1) ON CONFLICT DO NOTHING RETURNING 'members'::text),
		h AS (INSERT INTO @heads (fleet, rev, tag) SELECT $1, 0, $2
			WHERE NOT EXISTS (SELECT FROM @heads WHERE fleet = $1) ON CONFLICT DO NOTHING RETURNING 'record'::text),
		made (topic) AS (TABLE f UNION ALL TABLE h),
		stale AS (DELETE FROM @changes WHERE fleet = $1 AND topic IN (TABLE made) AND rev > 0)
		INSERT INTO @changes (fleet, topic, rev, tag, names) SELECT $1, topic, 0, $2, '{}' FROM made
		ON CONFLICT (fleet, topic, rev) DO UPDATE SET tag = excluded.tag`), d.fleet, newTag())
	return err
}

// checkContents reports whether the tables have the initial rows of the fleet, which the caller otherwise creates. It
// fails if creating them would be wrong: the tables lack their keys, as during a restore, or the fleet has existed
// before, so its rows were lost.
func (d *database) checkContents(ctx context.Context, conn *sql.Conn) (complete bool, err error) {
	var keys bool
	err = conn.QueryRowContext(ctx, d.expand(`SELECT `+hasKeys+`, EXISTS (SELECT FROM @version)
			AND EXISTS (SELECT FROM @fleets WHERE fleet = $1) AND EXISTS (SELECT FROM @heads WHERE fleet = $1)
		FROM (SELECT typrelid AS tableoid FROM pg_catalog.pg_type WHERE oid = pg_typeof(NULL::@fleets)) f`),
		d.fleet).Scan(&keys, &complete)
	if err != nil {
		return complete, err
	}

	if !keys {
		return complete, fmt.Errorf("the tables in schema %s lack primary or foreign keys: "+
			"wait until the restore of the database has finished, or repeat it", quote(d.schema))
	}
	if !complete && d.expected.Load() {
		return false, d.missingError(fmt.Sprintf("the rows of the fleet %q are", d.fleet))
	}
	return complete, nil
}

// missingError returns the error for a table or rows that the database has lost. what begins the message, as in "the
// table x is".
func (d *database) missingError(what string) error {
	return fmt.Errorf("%s missing from schema %s, although this member has used the fleet before: restore the "+
		"database; or, if it is permanently lost, restart one member with <PRODUCT>_NEW_DATABASE=1 in its environment",
		what, quote(d.schema))
}

// checkVersion returns an error if the tables require a newer schema version than this binary supports.
func (d *database) checkVersion(ctx context.Context, conn *sql.Conn) error {
	var (
		version int
		tooNew  bool
	)
	const text = `SELECT coalesce(max(version), 0), coalesce(max(needs), 0) > ` + schemaVersion + ` FROM @version`
	err := conn.QueryRowContext(ctx, d.expand(text)).Scan(&version, &tooNew)
	if err == nil && tooNew {
		err = fmt.Errorf("the tables in schema %s have version %d, which this binary, at version %s, cannot use: "+
			"install a newer binary, or give this one another Config.Schema", quote(d.schema), version, schemaVersion)
	}
	return err
}

// create creates the missing tables, and the schema unless hasSchema is set. If another process creates them at the
// same time, the error may wrap errRaced, and the caller must check the tables again.
func (d *database) create(ctx context.Context, conn *sql.Conn, hasSchema bool, missing []table) error {
	schema := quote(d.schema)
	script := ""
	grant := "GRANT USAGE, CREATE ON SCHEMA " + schema + " TO <role>" // the advice if a privilege is missing
	if !hasSchema {
		script = "CREATE SCHEMA " + schema + ";\n"
		grant = "GRANT CREATE ON DATABASE <database> TO <role>, or CREATE SCHEMA " + schema + " AUTHORIZATION <role>"
	}
	for _, t := range missing {
		script += d.expand("CREATE TABLE @" + t.name + " " + t.definition + ";\n")
	}

	// The other tables may have survived with their rows. Clear the change log and alter the tags that identify the
	// current state, so that all members read everything again.
	script += d.expand(`DELETE FROM @changes; UPDATE @fleets SET tag = tag || '+'; UPDATE @heads SET tag = tag || '+'`)

	// A script without arguments runs as one transaction.
	_, err := conn.ExecContext(ctx, script)
	switch sqlState(err) {
	case duplicateKey, duplicateObject, duplicateSchema, duplicateTable:
		return fmt.Errorf("%w: %w", errRaced, err)
	case noPrivilege:
		// Use %v instead of %w, so that the caller does not recognize the error and add its own advice.
		return fmt.Errorf("the tables are missing, and to create them the role needs %s: %v", grant, err)
	}
	return err
}
