// Package sqlcluster keeps a fleet in PostgreSQL: its members, its record and its archives. It implements
// upgrade.Fleet over a *sql.DB, and imports no driver. Give it a pool of its own, which the application cannot exhaust:
//
//	fleetDB, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
//	...
//	self.Fleet = sqlcluster.New(fleetDB, sqlcluster.Config{})
//
// # The database
//
// It is tested with PostgreSQL 15, through pgx's stdlib and lib/pq. Everything is a single statement with a deadline, so a process
// that freezes holds no lock, and nothing needs a session. Any default isolation level will do. A standby is refused. Behind
// PgBouncer in transaction mode the driver must not prepare statements ahead, as for the host's own queries: add
// default_query_exec_mode=exec (pgx) or binary_parameters=yes (lib/pq) to the URL.
//
// A Fleet uses at most two connections at a time: one for heartbeats, and one for the record and the archives. A pool
// of one works too, though heartbeats then wait for whatever else uses it. lib/pq cannot abandon a connection whose
// peer has vanished. Calls fail in time even so, but succeed again only once the system has closed that connection.
//
// # Failover
//
// A driver may need longer than a statement's deadline to get past a dead host of its URL. So up to two connection
// attempts continue in the background, for at most five minutes each, and a later statement uses the result. From then
// on a member also keeps one connection of an unlimited pool.
//
// A session that is read-only or leads to a standby is ended with pg_terminate_backend, so that no pool behind the
// *sql.DB lends it again. It is never made writable: a read-only primary may have been fenced on purpose.
//
// # Sharing a pool with the application
//
// While MaxOpenConns is 4 or more, a member keeps one of its two connections between statements, from its first
// heartbeat until a second after the context of Join is done. If the application holds all others, heartbeats, the
// record and the archives take turns on that one. Each member keeps its own, so do not join many over one limited pool.
//
//   - Every 30 seconds the member takes a free connection and then returns the kept one, so that ConnMaxLifetime
//     applies. While none is free, the kept one outlives that limit.
//   - SetMaxOpenConns and Close take effect with the next statement.
//   - Drivers close the connection of a cancelled statement. So while the pool is exhausted, a statement may run for
//     30 seconds past its deadline. Its caller still gets an error in time.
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
// Whoever can write these tables can write the record. All fleets of a schema share them:
//
//	upgrade_version   the version of the tables, and the oldest one that a program needs to know to use them
//	upgrade_fleets    for each fleet: its leader, and the counter of changes of its membership
//	upgrade_members   for each member: its keys, its last heartbeat, and after how long it is silent and is evicted
//	upgrade_heads     for each fleet: the counter of changes of its record
//	upgrade_record    the keys of the record, with revision and value
//	upgrade_changes   which keys and which members the last 8192 changes of each kind were about
//	upgrade_archives  the archives, and uploads that are under way
//	upgrade_chunks    their bytes, in pieces of 256 KiB
//	upgrade_readers   who reads an archive now
//
// Tables of a later version are used as long as they say that this program can, and are refused otherwise.
//
// # Heartbeats
//
// An idle member sends one statement in each interval. It is its heartbeat, and brings the keys and the members that have changed
// since the last one, so its size does not depend on that of the fleet. Members, and all calls of Wait, are answered from that.
//
// The interval is Config.Heartbeat, or a 240th of a second for each member if that is longer: by default 1.25s up to 300 members,
// 4.2s at 1,000 and 42s at 10,000. A process that has just swapped or come to lead is likely to be answered soon. It polls after a
// quarter of the time that has passed since, from 25ms up to the interval.
//
// # Silence and leadership
//
// Only the database's clock counts. Each heartbeat says when its member is silent: after four of its own intervals. So members need
// not agree on the interval. The leader marks the silent, and evicts them after their Config.Evict, with their keys. Whoever finds the
// leader silent takes its place.
//
// A member judges only time in which its own heartbeats have arrived without a gap of two intervals. So an outage of the database
// silences nobody, and one that starts among the long dead leads after four intervals, and evicts them after Config.Evict.
//
// A heartbeat never makes a row. Joining is a statement of its own, which does nothing if anybody has left since the poll before it.
// So nothing that was under way undoes a Leave.
//
// # Revisions
//
// A swap raises its fleet's counter in the same statement, so revisions become visible in their order. Each also draws a random tag,
// which is part of the revision: after a failover that has lost commits the counter repeats itself, but no revision does. A poll
// names the counter and the tag that it saw last. If the log does not have those, Wait reports that any key may have changed, and
// all members are read anew. Wait also reports that whenever the server is another one, or has restarted.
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
//	fleet.go       Config and Fleet
//	database.go    running a statement: the two connections, deadlines, repetitions
//	pool.go        getting a connection, keeping one, and ending a read-only one
//	errors.go      what the errors of the database mean, and what to do about them
//	schema.go      making and checking the tables
//	changes.go     the log of changes, in the database and in memory
//	record.go      Load and Swap
//	poller.go      when to poll, and who waits for it
//	heartbeat.go   the poll itself, and what a member does about its answer
//	membership.go  Join, Leave and the view of a member
//	roster.go      the statements that change the membership
//	archives.go    storing, listing and removing archives
//	reader.go      reading them, and the limit on readers
//	batch.go       how many chunks one statement carries
//
// The tests that need a driver and a server are in pgtest, a module of its own.
package sqlcluster
