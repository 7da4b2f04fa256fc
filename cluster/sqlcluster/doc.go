// Package sqlcluster coordinates the upgrades of a fleet of identical servers through PostgreSQL. It stores their
// membership, their shared upgrade state (the record) and release archives. It implements upgrade.Fleet over a *sql.DB,
// and imports no driver. Give it its own pool, which the application cannot exhaust, as the example does.
//
// # The database
//
// The package is tested with PostgreSQL 15, through pgx's stdlib and lib/pq. Every operation is a single statement with
// a deadline, so a frozen process holds no lock, and no session state is needed. Any default isolation level works. A
// standby is refused. Behind PgBouncer in transaction mode, disable prepared statements as for the application's own
// queries: add default_query_exec_mode=exec (pgx) or binary_parameters=yes (lib/pq) to the URL.
//
// A Fleet uses at most two connections at a time: one for heartbeats, and one for the record and the archives. A pool
// of one works too, though heartbeats then wait for whatever else uses it. lib/pq cannot abandon a connection whose
// peer has vanished. Calls fail in time even so, but succeed again only once the system has closed that connection.
//
// # Failover
//
// A driver may need longer than a statement's deadline to get past a dead host of its URL. So up to two connection
// attempts continue in the background, for at most five minutes each, and a later statement uses the result.
//
// A session that is read-only or leads to a standby is ended with pg_terminate_backend, so that no pool behind the
// *sql.DB lends it again. It is never made writable: a read-only primary may have been fenced on purpose.
//
// # Sharing a pool with the application
//
// Unless MaxOpenConns is 1 to 3, a member keeps one of its two connections between statements, from its first
// heartbeat until a second after the context of Join is done. If the application holds all others, heartbeats, the
// record and the archives take turns on that one. Each member keeps its own, so do not join many over one limited pool.
//
//   - Every 30 seconds the member takes a free connection and then returns the kept one, so that ConnMaxLifetime
//     applies. While none is free, the kept one outlives that limit.
//   - SetMaxOpenConns and Close take effect with the next statement.
//   - Drivers close the connection of a cancelled statement. So while the pool is exhausted, a statement may run for 30
//     seconds past its deadline. Its caller still gets an error in time.
//   - A connection that breaks or leads to a standby is replaced, but database/sql may give its slot to the
//     application.
//
// If a call times out while the application holds every connection, its error names the pool, and the engine sends the
// notice fleet.pool_exhausted. The limits of a pgxpool.Pool or of PgBouncer are not visible here.
//
// # Tables and grants
//
// The first call creates the schema, the tables and the rows of the fleet if they are missing. After one successful
// statement, or [Fleet.ExpectRecord], their absence is an outage instead, since the database may be in the middle of a
// restore. Tables that lack their primary or foreign keys are an outage for every process.
//
// Creating the tables takes CREATE on the database, or a schema in which the role may create. If they exist, no DDL is
// run, and this is enough:
//
//	GRANT USAGE ON SCHEMA leaderlast TO app;
//	GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA leaderlast TO app;
//
// Anyone who can write these tables can write the record. All fleets of a schema share them:
//
//	upgrade_version   the version of the tables, and the minimum version that a binary must support
//	upgrade_fleets    for each fleet: its leader, and a counter of membership changes
//	upgrade_members   for each member: its keys, last heartbeat, and timeouts for health and eviction
//	upgrade_heads     for each fleet: a counter of record changes
//	upgrade_record    the keys of the record, with revision and value
//	upgrade_changes   the keys and members affected by the last 8192 changes of each kind
//	upgrade_archives  the archives, and uploads in progress
//	upgrade_chunks    their bytes, in chunks of 256 KiB
//	upgrade_readers   the current readers of archives
//
// Tables of a later version are used if they declare themselves compatible with this binary, and are refused otherwise.
//
// # Heartbeats
//
// An idle member sends one statement per interval. That statement is its heartbeat, and returns only the keys and
// members that have changed since the last one, so its size does not depend on the size of the fleet. Members and Wait
// are served from its result.
//
// The interval is [Config.Heartbeat], or 1/240 second per member if that is longer: by default 1.25s up to 300 members,
// 4.2s at 1,000 and 42s at 10,000. A process that has just written the record or become the leader polls faster,
// because others are likely to react. Its delay is a quarter of the time since that event, from 25ms up to the
// interval.
//
// # Failure detection and leadership
//
// Only the database's clock is used. Each heartbeat sets its member's own timeout of four intervals, so members need
// not agree on the interval. The leader marks members that exceed their timeout as unhealthy, and evicts them with
// their keys after their [Config.Evict]. If the leader exceeds its timeout, the first member to notice takes over.
//
// A member counts against others only the time in which its own heartbeats have arrived without a gap of two intervals.
// A database outage therefore makes no member unhealthy. A member that starts when all others are long dead becomes the
// leader after four intervals, and evicts them after Config.Evict.
//
// A heartbeat never creates a row. Joining is a separate statement, which does nothing if any member has left since the
// preceding poll. A statement in progress therefore cannot undo a Leave.
//
// # Revisions
//
// A swap increments its fleet's counter in the same statement, so revisions become visible in order. Each revision also
// has a random tag, which keeps it unique when a failover loses commits and the counter repeats. A poll sends the last
// counter and tag that it saw. If the change log lacks them, Wait reports that any key may have changed, and all
// members are reread. Wait reports the same after the database server has changed or restarted.
//
// # Archives
//
// An archive is written and read in batches of 1 to 16 chunks, sized so that a statement takes at most half a second:
// the record shares the connection. A batch that fails is repeated from a size of one chunk. An archive is visible only
// when it is complete. A reader holds one of Config.Readers slots, and loses it after 25 to 30 seconds without a
// statement; it then waits for another. A deleted archive is removed after its last reader. An upload that pauses for
// ten minutes is abandoned, and removed by the next Put or Delete, or by the leader.
//
// # Files
//
//	fleet.go                Config and Fleet
//	database.go             running a statement: the two connections, deadlines, retries
//	reserved_connection.go  getting a connection, keeping one, and ending a read-only one
//	errors.go               what the errors of the database mean, and what to do about them
//	schema.go               creating and checking the tables
//	changed_keys.go         the log of changes, in the database and in memory
//	record.go               Load and Swap
//	poller.go               scheduling polls, and waiting for them
//	heartbeat.go            the poll itself, and acting on its result
//	membership.go           Join, Leave and the view of a member
//	join_evict_transfer.go  the statements that change the membership
//	archives.go             storing, listing and removing archives
//	archive_reader.go       reading them, and the limit on readers
//	archive_batch.go        how many chunks one statement carries
//
// The tests that need a driver and a server are in pgtest, a module of its own.
package sqlcluster
