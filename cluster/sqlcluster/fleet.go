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

// Config says where a fleet keeps its rows, and at what pace. The zero Config is ready to use.
type Config struct {
	// Name tells apart the fleets that share the tables. It has at most 200 bytes. The default is "default".
	// Give each environment its own, so that a disk image or a database dump of one cannot affect another.
	Name string

	// Schema holds the tables. It is taken as it is, upper case included, and has at most 63 bytes. The default is "leaderlast".
	Schema string

	// Heartbeat is the time between two heartbeats of this member, at least 10ms. A large fleet stretches it, so that it sends
	// no more than 240 a second. A member is silent once it has missed four. The default is 1.25s.
	Heartbeat time.Duration

	// Evict is how long after its last heartbeat this member is removed: longer than any restart takes, and at least four times
	// Heartbeat. The default is five minutes.
	Evict time.Duration

	// Readers is how many archives are read from the database at a time, in the whole fleet. The default is 4.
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

// A Fleet is one process's handle on a fleet in PostgreSQL. It implements upgrade.Fleet, and is safe for concurrent use.
type Fleet struct {
	config Config
	db     *database
	poller *poller
}

// New returns a handle on the fleet that c names in db, which stays the caller's to close. It does not talk to the database.
// If c is not valid, every call of the Fleet fails with an error that names the field and wraps fs.ErrInvalid.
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

// Record returns the record of the fleet. It works with or without Join.
func (f *Fleet) Record() tracking.Store { return record{f} }

// Archives returns the archives that all members share. Open waits while Config.Readers others read. Its context also bounds
// the reads that follow.
func (f *Fleet) Archives() archive.Store { return archives{f} }
