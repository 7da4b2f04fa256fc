package sqlcluster

import (
	"cmp"
	"database/sql"
	"fmt"
	"io/fs"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
)

// Config sets where a [Fleet] stores its rows, and how it detects failed members. The zero value is ready to use.
type Config struct {
	// Name distinguishes the fleets that share the tables. It has at most 200 bytes. The default is "default". Give
	// each environment its own, so that a disk image or a database dump of one cannot affect another.
	Name string

	// Schema is the PostgreSQL schema of the tables. It is case-sensitive, and has at most 63 bytes. The default is
	// "leaderlast".
	Schema string

	// Heartbeat is the interval between this member's heartbeats. A member that misses four is unhealthy. The default
	// is 1.25s, and the minimum is 10ms. Large fleets lengthen the interval, to send at most 240 heartbeats per second
	// in total.
	Heartbeat time.Duration

	// Evict is how long after its last heartbeat this member is removed from the fleet. It must be longer than any
	// restart, and at least four times Heartbeat. The default is five minutes.
	Evict time.Duration

	// Readers limits concurrent downloads of archives from the database, across the whole fleet. The default is 4.
	Readers int
}

func (c Config) withDefaults() Config {
	c.Name = cmp.Or(c.Name, "default")
	c.Schema = cmp.Or(c.Schema, "leaderlast")
	c.Heartbeat = cmp.Or(c.Heartbeat, 1250*time.Millisecond)
	c.Evict = cmp.Or(c.Evict, max(5*time.Minute, missedBeats*c.Heartbeat))
	c.Readers = cmp.Or(c.Readers, 4)
	return c
}

// check returns an error that wraps fs.ErrInvalid and names the first invalid setting of c, or nil if all are valid.
func (c Config) check() error {
	isText := func(s string, limit int) bool {
		return len(s) <= limit && utf8.ValidString(s) && !strings.Contains(s, "\x00")
	}
	wrong := ""
	switch {
	case !isText(c.Name, 200):
		wrong = fmt.Sprintf("Name is %.80q, want at most 200 bytes of UTF-8 without NUL", c.Name)
	case !isText(c.Schema, 63): // PostgreSQL would cut a longer name short
		wrong = fmt.Sprintf("Schema is %.80q, want at most 63 bytes of UTF-8 without NUL", c.Schema)
	case c.Heartbeat < 10*time.Millisecond:
		wrong = fmt.Sprintf("Heartbeat is %v, want at least 10ms", c.Heartbeat)
	case c.Evict < missedBeats*c.Heartbeat:
		wrong = fmt.Sprintf("Evict is %v, want at least %d heartbeats of %v", c.Evict, missedBeats, c.Heartbeat)
	case c.Readers < 1 || c.Readers > 1000:
		wrong = fmt.Sprintf("Readers is %d, want 1 to 1000", c.Readers)
	default:
		return nil
	}
	return fmt.Errorf("bad setting: Config.%s: %w", wrong, fs.ErrInvalid)
}

// A Fleet connects one server to a group of identical replicas that coordinate their upgrades through PostgreSQL. It
// implements upgrade.Fleet, and is safe for concurrent use.
type Fleet struct {
	config Config
	db     *database
	poller *poller
}

// New returns a [Fleet] that stores its state in db. It does not access the database yet, and the caller remains
// responsible for closing db. If c is invalid, every operation of the Fleet fails with an error that names the field
// and wraps [fs.ErrInvalid].
func New(db *sql.DB, c Config) *Fleet {
	c = c.withDefaults()
	d := newDatabase(db, c)
	return &Fleet{config: c, db: d, poller: newPoller(d, c)}
}

// Name returns Config.Name, or its default. A server uses it to detect a disk that comes from another fleet.
func (f *Fleet) Name() string { return f.config.Name }

// ExpectRecord declares that the fleet already exists. Missing tables or rows are then an outage, as during a restore,
// and are not created. The first successful statement has the same effect. A server calls ExpectRecord itself if its
// journal shows that it was a member before.
func (f *Fleet) ExpectRecord() { f.db.expected.Store(true) }

// Record returns the store for the fleet's shared upgrade state. It works with or without [Fleet.Join].
func (f *Fleet) Record() tracking.Store { return record{f} }

// Archives returns the store for release archives that all members share. Its Open method blocks while [Config.Readers]
// other readers are active. The context passed to Open also applies to the reads that follow.
func (f *Fleet) Archives() archive.Store { return archives{f} }
