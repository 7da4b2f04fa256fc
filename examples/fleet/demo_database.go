package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/localpg"
)

// A database is a temporary schema, in an existing PostgreSQL server or in one that the demo starts.
type database struct {
	url    string // connection URL that selects the schema
	where  string // host and port, for display
	schema string
	db     *sql.DB         // nil until the schema is made
	own    *localpg.Server // nil if --database names a server
}

// open starts a PostgreSQL unless one is given, and makes the schema. Call close even after an error.
func (b *database) open(ctx context.Context, given string) (err error) {
	if given == "" {
		b.own, err = localpg.Start(ctx, "")
		if errors.Is(err, exec.ErrNotFound) {
			return errors.New("the demo needs a PostgreSQL, and none is installed: " +
				"install one (apt-get install postgresql, or brew install postgresql), " +
				"or name one that runs: --database postgres://USER:PASSWORD@HOST/DATABASE")
		}
		if err != nil {
			return err
		}
		given = b.own.URL()
	}

	address, err := url.Parse(given)
	if err != nil || !isPostgresScheme(address.Scheme) {
		return errors.New("--database is no URL such as postgres://USER:PASSWORD@HOST/DATABASE")
	}
	b.where = address.Host

	// All connections use a new schema, so that the demo touches nothing else in the database.
	b.schema = "shop_demo_" + strings.ToLower(rand.Text()[:8])
	query := address.Query()
	query.Set("search_path", b.schema)
	address.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20")
	b.url = address.String()

	db, err := sql.Open("pgx", b.url)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if _, err := db.ExecContext(ctx, "CREATE SCHEMA "+b.schema); err != nil {
		return errors.Join(fmt.Errorf("make a schema for the demo: %w", err), db.Close())
	}
	b.db = db
	return nil
}

func isPostgresScheme(scheme string) bool { return scheme == "postgres" || scheme == "postgresql" }

// orders returns the number of stored orders.
func (b *database) orders(ctx context.Context) (n int, err error) {
	err = b.db.QueryRowContext(ctx, "SELECT count(*) FROM orders").Scan(&n)
	return n, err
}

// close drops the schema, and stops PostgreSQL if open has started it.
func (b *database) close() (err error) {
	if b.db != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if _, err = b.db.ExecContext(ctx, "DROP SCHEMA "+b.schema+" CASCADE"); err != nil {
			err = fmt.Errorf("drop the schema %s: %w", b.schema, err)
		}
		b.db.Close()
	}
	if b.own != nil {
		return b.own.Close()
	}
	return err
}
