package pgtest

import (
	"errors"
	"io/fs"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
)

func TestConcurrentFirstStarts(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		db, c := open(t, driver, shared.URL()), still()
		c.Schema = unique()
		var wg sync.WaitGroup
		for range 6 {
			wg.Go(func() { wantValue(t, sqlcluster.New(db, c), "k", "") })
		}
		wg.Wait()
	})
}

func TestOddNames(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		c := still()
		c.Schema = unique() + ` "Ü"; --'$1 $$ @ \ %s.`
		c.Name = c.Schema
		busy(t, join(t, sqlcluster.New(open(t, driver, shared.URL()), c), "a"))
		must(t, admin.QueryRow(`SELECT true FROM pg_namespace WHERE nspname = $1`, c.Schema).Scan(new(bool)))
	})
}

func TestTwoFleetsStayApart(t *testing.T) {
	begin(t)
	c := still()
	c.Readers = 1
	one := join(t, sqlcluster.New(admin, c), "a")
	c.Name = unique()
	two := join(t, sqlcluster.New(admin, c), "a")
	write(t, two.Fleet, "member/a", "two")
	since := place(t, two.Fleet)

	write(t, one.Fleet, "member/a", "one")
	join(t, sqlcluster.New(admin, c), "b")
	one.wantView(t, "a*")
	d := put(t, one.Fleet, []byte("archive"))
	if _, _, err := two.Archives().Open(t.Context(), d); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Open of another fleet's archive = %v", err)
	}
	put(t, two.Fleet, []byte("archive"))
	openArchive(t, one.Fleet, d)
	must(t, one.Archives().Delete(t.Context(), d))
	openArchive(t, two.Fleet, d)
	one.stop()
	must(t, one.Leave(t.Context(), "a"))

	two.wantView(t, "a* b")
	wantValue(t, two.Fleet, "member/a", "two")
	if place(t, two.Fleet) != since {
		t.Error("another fleet has moved the place")
	}
}

func TestGrants(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		c, role := still(), unique()
		c.Schema = unique()
		execute(t, `CREATE ROLE `+role+` LOGIN`)
		db := open(t, driver, urlOf(role, shared.Addr()))
		// grant wants an error that has a statement, and runs that.
		grant := func(statement string) {
			t.Helper()
			_, _, err := sqlcluster.New(db, c).Record().Load(t.Context(), "k")
			wantError(t, err, statement)
			execute(t, strings.ReplaceAll(statement, "<role>", role))
		}
		grant(`CREATE SCHEMA "` + c.Schema + `" AUTHORIZATION <role>`)
		wantValue(t, sqlcluster.New(db, c), "k", "")

		c.Schema = unique()
		execute(t, `CREATE SCHEMA `+c.Schema)
		grant(`GRANT USAGE, CREATE ON SCHEMA "` + c.Schema + `" TO <role>`)
		wantValue(t, sqlcluster.New(db, c), "k", "")

		c.Schema = unique()
		wantValue(t, sqlcluster.New(admin, c), "k", "")
		c.Name = unique()
		grant(`GRANT USAGE ON SCHEMA "` + c.Schema + `" TO <role>`)
		grant(`GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA "` + c.Schema + `" TO <role>`)
		a := join(t, sqlcluster.New(db, c), "a")
		busy(t, a)
		must(t, a.Archives().Delete(t.Context(), put(t, a.Fleet, []byte("archive"))))
	})
}

// alter runs a statement about the schema of c, which "@" stands for.
func alter(t *testing.T, c sqlcluster.Config, statement string) {
	t.Helper()
	until(t, func() error { // it may be the victim of a deadlock with a heartbeat
		_, err := admin.Exec(strings.ReplaceAll(statement, "@", c.Schema))
		return err
	})
}

func TestOnlyANewMemberCreatesWhatIsMissing(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		db, c := open(t, driver, shared.URL()), still()
		c.Schema = unique()
		a := join(t, sqlcluster.New(db, c), "a")
		for _, drop := range []string{
			"DROP SCHEMA @ CASCADE", "DROP TABLE @.upgrade_record", "TRUNCATE @.upgrade_record, @.upgrade_heads",
			"TRUNCATE @.upgrade_record, @.upgrade_fleets", "TRUNCATE @.upgrade_record, @.upgrade_version",
		} {
			write(t, a.Fleet, "k", "value")
			a.wantView(t, "a*")
			alter(t, c, drop)
			restarted := sqlcluster.New(db, c)
			restarted.ExpectRecord()
			for _, f := range []*sqlcluster.Fleet{a.Fleet, restarted} {
				_, err := f.Record().Swap(t.Context(), "k", "", nil)
				wantError(t, err, "missing from schema", c.Schema, "restore the database", "_NEW_DATABASE=1")
			}
			wantError(t, a.Sync(t.Context()), "missing from schema")

			wantValue(t, sqlcluster.New(db, c), "k", "")
			wantValue(t, restarted, "k", "")
			a.wantView(t, "a*")
		}
	})
}

// pg_restore adds the keys last, and fails if a row has been duplicated by then.
func TestTablesWithoutKeysAreNotWritten(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		db, c := open(t, driver, shared.URL()), still()
		c.Schema = unique()
		running := sqlcluster.New(db, c)
		for _, key := range []struct{ table, name, definition string }{
			{"record", "upgrade_record_pkey", "PRIMARY KEY (fleet, key)"},
			{"readers", "upgrade_readers_pkey", "PRIMARY KEY (fleet, slot)"},
			{"chunks", "upgrade_chunks_archive_fkey", "FOREIGN KEY (archive) REFERENCES @.upgrade_archives"},
		} {
			write(t, running, "k", "value")
			alter(t, c, "ALTER TABLE @.upgrade_"+key.table+" DROP CONSTRAINT "+key.name)
			other := c
			other.Name = unique()
			for _, f := range []*sqlcluster.Fleet{running, sqlcluster.New(db, other)} {
				_, err := f.Record().Swap(t.Context(), "k", "", nil)
				wantError(t, err, c.Schema, "lack primary or foreign keys", "restore")
			}
			alter(t, c, "ALTER TABLE @.upgrade_"+key.table+" ADD "+key.definition)
			wantValue(t, running, "k", "value")
		}
	})
}

func TestTablesOfALaterVersion(t *testing.T) {
	begin(t)
	c := still()
	c.Schema = unique()
	running := sqlcluster.New(admin, c)
	rev := write(t, running, "k", "value")
	execute(t, `UPDATE `+c.Schema+`.upgrade_version SET version = 2; ALTER TABLE `+c.Schema+`.upgrade_members ADD zone text`)
	wantValue(t, join(t, sqlcluster.New(admin, c), "a").Fleet, "k", "value")

	execute(t, `UPDATE `+c.Schema+`.upgrade_version SET version = 3, needs = 2; ALTER TABLE `+c.Schema+`.upgrade_readers RENAME slot TO place`)
	_, err := running.Record().Swap(t.Context(), "k", rev, nil)
	wantError(t, err, c.Schema, "version 3", "newer binary")
	_, _, err = running.Archives().Open(t.Context(), archive.DigestOf(nil))
	wantError(t, err, c.Schema, "version 3", "newer binary")
	execute(t, `UPDATE `+c.Schema+`.upgrade_version SET needs = 1`)
	wantValue(t, running, "k", "value")
}

// Two clients prepare the same statement on the one connection that PgBouncer has.
func TestErrorNamesTheOptionForPgBouncer(t *testing.T) {
	begin(t)
	url, c := urlOf("postgres", bouncer(t, 1)), still()
	wantValue(t, sqlcluster.New(open(t, "pgx", url), c), "k", "")
	// PgBouncer 1.24 and later need no option.
	if _, _, err := sqlcluster.New(open(t, "pgx", url), c).Record().Load(t.Context(), "k"); err != nil {
		wantError(t, err, "default_query_exec_mode=exec")
	}
}
