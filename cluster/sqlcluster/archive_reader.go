package sqlcluster

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/wait"
)

const (
	// leaseExpires is SQL for when a reader loses its slot, unless it renews its lease.
	leaseExpires = `now() + interval '30 seconds'`
	// leaseDue is SQL for whether a read renews the lease. Other reads write nothing, and so wait for no commit.
	leaseDue = `expires < now() + interval '25 seconds'`
)

// A reader reads one stored copy of an archive, in batches of chunks, while it holds one of the fleet's slots.
type reader struct {
	archives
	ctx      context.Context // the context passed to Open
	holder   string          // names this reader in its slot
	digest   archive.Digest
	id       string // row ID of the stored copy
	size     int64
	offset   int64
	data     []byte // the chunks that were fetched last
	dataAt   int64  // their offset
	batch    int64  // chunks to fetch next
	verified io.Reader
	closed   bool
}

// Open implements archive.Store. It waits for one of the slots that limit concurrent downloads from the database, and
// returns a reader that verifies the digest.
func (a archives) Open(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error) {
	if !d.Valid() {
		return nil, 0, fmt.Errorf("sqlcluster: open archive %.80q: %w", d, fs.ErrNotExist)
	}
	r := &reader{archives: a, ctx: ctx, holder: newTag(), digest: d, batch: 1}
	if err := r.acquire(); err != nil {
		if ctx.Err() != nil {
			go r.release() // the statement that was under way may have got a slot
		}
		return nil, 0, fmt.Errorf("sqlcluster: open archive %s: %w", d, err)
	}
	r.verified = archive.Verify(readerFunc(r.read), d)
	return r, r.size, nil
}

// acquire waits for one of the slots that limit concurrent archive downloads from the database, and leases it. The
// first call also selects the stored copy of the archive.
func (r *reader) acquire() error {
	began := time.Now()
	for {
		id, size, gotSlot, err := r.tryLease()
		switch {
		case err != nil:
			return err
		case id == "":
			return fs.ErrNotExist // there is no stored copy
		case gotSlot:
			r.id = id
			r.size = size
			return nil
		}

		// All slots are taken. Back off to about the heartbeat interval.
		delay := jitter(2 * pollDelay(time.Since(began), r.poller.interval()))
		if err := wait.For(r.ctx, delay); err != nil {
			return fmt.Errorf("wait for one of %d other readers to finish: %w", r.config.Readers, err)
		}
	}
}

// tryLease makes one attempt to lease a download slot. It returns the ID and size of the stored copy of the archive, or
// an empty ID if there is none.
func (r *reader) tryLease() (id string, size int64, gotSlot bool, err error) {
	// A failed statement may still be running after tryLease returns, so it must not write to the named results.
	var (
		copyID   string
		copySize int64
		taken    bool
	)

	// $2 is the digest, $3 the ID of the stored copy ("" at first), $4 this reader, and $5 the number of slots.
	// The statement has these steps:
	//   - copy finds the stored copy: by its ID if that is known, and otherwise by its digest.
	//   - free picks a slot that already belongs to this reader, or else a random one that is unused or expired.
	//   - taken leases that slot, unless another reader was faster.
	err = r.db.run(r.ctx, r.db.work, &statement{
		text: `,
			copy AS (SELECT id, size FROM @archives WHERE fleet = $1 AND CASE $3::text WHEN '' THEN digest = $2 ELSE id = $3 END LIMIT 1),
			free AS (SELECT n FROM generate_series(1, $5::integer) n LEFT JOIN @readers r ON r.fleet = $1 AND r.slot = n
				WHERE r.slot IS NULL OR r.expires <= now() OR r.holder = $4 ORDER BY (r.holder = $4) IS TRUE DESC, random() LIMIT 1),
			taken AS (INSERT INTO @readers AS r (fleet, slot, holder, archive, expires)
				SELECT $1, n, $4, id, ` + leaseExpires + ` FROM free, copy
				ON CONFLICT (fleet, slot) DO UPDATE SET holder = excluded.holder, archive = excluded.archive, expires = excluded.expires
				WHERE r.expires <= now() OR r.holder = $4 RETURNING slot)
			SELECT coalesce(id, ''), coalesce(size, 0), EXISTS (TABLE taken) FROM here LEFT JOIN copy ON true`,
		args: []any{string(r.digest), r.id, r.holder, int64(r.config.Readers)},
		into: []any{&copyID, &copySize, &taken},
	})
	if err != nil {
		return "", 0, false, err
	}
	return copyID, copySize, taken, nil
}

// fetch loads the next chunks of the archive into r.data, beginning with the one that holds r.offset. A download needs
// one of a limited number of slots, so fetch waits for a new slot if r has lost its own.
func (r *reader) fetch() error {
	firstChunk := r.offset / chunkSize
	byteOffset := firstChunk * chunkSize
	for {
		queriedAt := time.Now()
		data, holdsSlot, err := r.queryChunks(firstChunk, r.batch) // r.batch is the number of chunks in one query
		if err != nil && r.batch > 1 {
			r.batch = 1 // the link may have become too slow for a batch
			continue
		}
		if err != nil {
			return err
		}
		if !holdsSlot {
			if err := r.acquire(); err != nil {
				return err
			}
			continue
		}

		// The batch must be full, unless it reaches the end of the archive.
		want := min(r.batch*chunkSize, r.size-byteOffset)
		if int64(len(data)) != want {
			return fmt.Errorf("the chunks from %d on have %d bytes, want %d: %w",
				firstChunk, len(data), want, archive.ErrDigest)
		}
		r.data = data
		r.dataAt = byteOffset
		r.batch = nextBatch(r.batch, time.Since(queriedAt))
		return nil
	}
}

// queryChunks reads up to count chunks, beginning with the one numbered first, and reports whether r still holds its
// download slot. It renews the lease if that is due, and discards r.data.
func (r *reader) queryChunks(first, count int64) ([]byte, bool, error) {
	// Reuse the buffer of r.data. Detach it from r, because a failed statement may keep writing to it.
	data := r.data
	r.data = nil
	holdsSlot := false
	scanChunks := func(rows *sql.Rows) error {
		data = slices.Grow(data[:0], int(count*chunkSize))
		for { // rows is already at its first row
			var chunk sql.RawBytes
			if err := rows.Scan(&holdsSlot, &chunk); err != nil {
				return err
			}
			data = append(data, chunk...)
			if !rows.Next() {
				return nil
			}
		}
	}

	// The text continues a WITH clause that defines "here", a single row for the fleet ($1). It has these steps:
	//   - lease finds the lease of this reader ($2).
	//   - renewed extends that lease if that is due.
	//   - The SELECT yields the chunks from $3 up to $4. Without a lease, it yields one row without data.
	// Each chunk has its own row, because concatenating them costs the database more than reading and sending them.
	err := r.db.run(r.ctx, r.db.work, &statement{
		text: `,
			lease AS (SELECT archive FROM @readers WHERE fleet = $1 AND holder = $2),
			renewed AS (UPDATE @readers SET expires = ` + leaseExpires + `
				WHERE fleet = $1 AND holder = $2 AND ` + leaseDue + `)
			SELECT EXISTS (TABLE lease), data FROM here LEFT JOIN @chunks
				ON archive = (TABLE lease LIMIT 1) AND n >= $3::bigint AND n < $4::bigint ORDER BY n`,
		args: []any{r.holder, first, first + count},
		rows: scanChunks,
	})
	if err != nil {
		return nil, false, err
	}
	return data, holdsSlot, nil
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// Read reads the archive, and verifies its digest at the end unless a Seek has moved the offset.
func (r *reader) Read(p []byte) (int, error) {
	switch {
	case r.closed:
		return 0, fs.ErrClosed
	case r.verified != nil:
		return r.verified.Read(p)
	}
	return r.read(p)
}

// read reads from the current offset without verifying the digest, and fetches chunks as needed.
func (r *reader) read(p []byte) (int, error) {
	if r.offset >= r.size {
		return 0, io.EOF
	}
	if r.offset < r.dataAt || r.offset >= r.dataAt+int64(len(r.data)) {
		if err := r.fetch(); err != nil {
			return 0, fmt.Errorf("sqlcluster: read archive %s: %w", r.digest, err)
		}
	}
	n := copy(p, r.data[r.offset-r.dataAt:])
	r.offset += int64(n)
	return n, nil
}

// Seek implements io.Seeker. Moving the offset turns off the digest check, which needs a sequential read.
func (r *reader) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += r.offset
	case io.SeekEnd:
		offset += r.size
	}
	if offset < 0 || whence < io.SeekStart || whence > io.SeekEnd {
		return 0, fmt.Errorf("sqlcluster: seek to %d in archive %s: %w", offset, r.digest, fs.ErrInvalid)
	}
	if offset != r.offset {
		r.offset = offset
		r.verified = nil
	}
	return offset, nil
}

// Close frees the reader's download slot for other members. It never fails, because the lease on the slot expires
// anyway.
func (r *reader) Close() error {
	if !r.closed {
		r.closed = true
		detach(r.ctx, r.release)
	}
	return nil
}

// release frees the reader's download slot for other members. If the archive was deleted while being read, it removes
// the data now.
func (r *reader) release() {
	var deleted bool
	ctx := context.WithoutCancel(r.ctx)
	err := r.db.run(ctx, r.db.work, &statement{
		text: `, lease AS (DELETE FROM @readers WHERE fleet = $1 AND holder = $2 RETURNING archive)
			SELECT EXISTS (SELECT FROM @archives a, lease WHERE a.id = lease.archive AND a.digest IS NULL) FROM here`,
		args: []any{r.holder}, into: []any{&deleted},
	})
	if err == nil && deleted {
		r.sweep(ctx)
	}
}

// detach calls cleanUp, and waits for it only until ctx is done.
func detach(ctx context.Context, cleanUp func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		cleanUp()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
