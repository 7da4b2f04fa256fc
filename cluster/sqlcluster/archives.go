package sqlcluster

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/leaderlast/leaderlast/archive"
)

// chunkSize is the size of every chunk of an archive but the last. It is part of the schema.
const chunkSize = 256 << 10

// uploadExpires is SQL for when an upload counts as abandoned, unless another chunk comes.
const uploadExpires = `now() + interval '10 minutes'`

// archives implements archive.Store.
//
// Each Put writes its own row, which gets its digest only when it is complete. A row without a digest is invisible, and
// sweep removes it once it has no writer or reader.
type archives struct{ *Fleet }

var errAbandoned = errors.New("the database no longer has the upload, after a long pause or a failover: try again")

// Put implements archive.Store. It uploads an archive to the database, and then removes obsolete copies. After a
// failure it deletes the partial upload.
func (a archives) Put(ctx context.Context, want archive.Digest, r io.Reader) (archive.Digest, error) {
	id := newTag()
	got, err := a.upload(ctx, id, want, r)
	if err == nil {
		a.sweep(ctx)
		return got, nil
	}
	detach(ctx, func() {
		// If this fails too, the upload expires.
		_ = a.db.run(context.WithoutCancel(ctx), a.db.work, &statement{
			text: `, gone AS (DELETE FROM @archives WHERE id = $2 AND digest IS NULL) SELECT true FROM here`,
			args: []any{id}, into: []any{new(bool)},
		})
	})
	return "", fmt.Errorf("sqlcluster: store an archive: %w", err)
}

// upload stores the content of r in chunks under id, and then makes the archive visible under its digest. If want is
// set, the digest must match it.
func (a archives) upload(ctx context.Context, id string, want archive.Digest, r io.Reader) (archive.Digest, error) {
	// Create the archive's row, in which $2 is id. The row has no digest yet, so readers do not find it.
	err := a.uploadStep(ctx, id, `,
		begun AS (INSERT INTO @archives (id, fleet, size, expires) SELECT $2::text, $1, 0, `+uploadExpires+` FROM here
			ON CONFLICT DO NOTHING)
		SELECT true FROM here`)
	if err != nil {
		return "", err
	}

	got, size, err := a.uploadContent(ctx, id, r)
	if err != nil {
		return "", err
	}
	if want != "" && want != got {
		return "", fmt.Errorf("have %s, want %s: %w", got, want, archive.ErrDigest)
	}

	// Publish the archive with its digest ($3) and size ($4). The statement has these steps:
	//   - complete sets the digest only if the chunks add up to the size, since a failover may have lost some.
	//   - replaced then hides earlier copies with that digest, which may be corrupt.
	return got, a.uploadStep(ctx, id, `,
		complete AS (UPDATE @archives SET digest = $3, size = $4::bigint, expires = now()
			WHERE id = $2 AND $4 = (SELECT coalesce(sum(length(data)), 0) FROM @chunks WHERE archive = $2) RETURNING id),
		replaced AS (UPDATE @archives SET digest = NULL WHERE fleet = $1 AND digest = $3 AND id <> $2 AND EXISTS (TABLE complete))
		SELECT EXISTS (TABLE complete) FROM here`, string(got), size)
}

// uploadContent copies r to the chunks of the upload id, and returns the digest and size of the content. Each statement
// carries a batch of chunks, whose size adapts to the speed of the database.
func (a archives) uploadContent(ctx context.Context, id string, r io.Reader) (archive.Digest, int64, error) {
	hash := sha256.New()
	buffer := make([]byte, maxBatch*chunkSize)
	upload := chunkUpload{archives: a, id: id, batch: 1}
	for {
		want := upload.batch * chunkSize
		data, err := fill(ctx, r, buffer[:want])
		if err != nil {
			return "", 0, err
		}
		hash.Write(data)
		if err := upload.send(ctx, data); err != nil {
			return "", 0, err
		}

		if int64(len(data)) < want { // r has ended
			return archive.Digest(fmt.Sprintf("sha256:%x", hash.Sum(nil))), upload.sent, nil
		}
	}
}

// A chunkUpload is the progress of copying an archive's content to the database.
type chunkUpload struct {
	archives archives
	id       string
	sent     int64 // in bytes
	batch    int64 // how many chunks the next statement may carry
}

// send appends data to the upload, and adapts u.batch to the speed of the database. Normally one statement carries all
// of data. After a failure, they go in smaller parts.
func (u *chunkUpload) send(ctx context.Context, data []byte) error {
	for len(data) > 0 {
		part := data[:min(int64(len(data)), u.batch*chunkSize)]
		began := time.Now()
		err := u.archives.addChunks(ctx, u.id, u.sent/chunkSize, part)
		if err != nil && len(part) > chunkSize {
			u.batch = 1 // the link may have become too slow for a batch
			continue
		}
		if err != nil {
			return err
		}

		data = data[len(part):]
		u.sent += int64(len(part))
		u.batch = nextBatch(u.batch, time.Since(began))
	}
	return nil
}

// addChunks stores data as chunks of the upload id, numbered from first, and postpones the upload's expiry.
func (a archives) addChunks(ctx context.Context, id string, first int64, data []byte) error {
	return a.uploadStep(ctx, id, `,
				upload AS (UPDATE @archives SET expires = `+uploadExpires+` WHERE id = $2 RETURNING id),
				added AS (INSERT INTO @chunks (archive, n, data)
					SELECT id, $3::bigint + at / $5::integer, substring($4::bytea FROM at + 1 FOR $5)
					FROM upload, generate_series(0, length($4::bytea) - 1, $5::integer) at ON CONFLICT DO NOTHING)
				SELECT EXISTS (TABLE upload) FROM here`, first, data, int64(chunkSize))
}

// uploadStep runs one statement of the upload id, which is passed as $2. The statement must yield false if the
// database no longer has the whole upload.
func (a archives) uploadStep(ctx context.Context, id, text string, args ...any) error {
	var ok bool
	err := a.db.run(ctx, a.db.work, &statement{text: text, args: append([]any{id}, args...), into: []any{&ok}})
	if err == nil && !ok {
		return errAbandoned
	}
	return err
}

// fill reads until buffer is full or r has ended. Unlike io.ReadFull, it distinguishes the end of r from an
// io.ErrUnexpectedEOF returned by r.
func fill(ctx context.Context, r io.Reader, buffer []byte) ([]byte, error) {
	filled := 0
	for filled < len(buffer) && ctx.Err() == nil {
		n, err := r.Read(buffer[filled:])
		filled += n
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
	}
	return buffer[:filled], context.Cause(ctx)
}

// Delete implements archive.Store. It hides the archive by clearing its digest. The data are removed once no member is
// reading them.
func (a archives) Delete(ctx context.Context, d archive.Digest) error {
	if !d.Valid() {
		d = "" // an invalid digest matches nothing, and PostgreSQL may reject it as text
	}
	err := a.db.run(ctx, a.db.work, &statement{
		text: `, hidden AS (UPDATE @archives SET digest = NULL WHERE fleet = $1 AND digest = $2) SELECT true FROM here`,
		args: []any{string(d)}, into: []any{new(bool)},
	})
	if err != nil {
		return fmt.Errorf("sqlcluster: delete archive %s: %w", d, err)
	}
	a.sweep(ctx)
	return nil
}

// sweep removes deleted, replaced and abandoned archives that have no reader. It ignores errors, since the next sweep
// tries again.
func (a archives) sweep(ctx context.Context) {
	_ = a.db.run(ctx, a.db.work, &statement{
		text: `,
		gone AS (DELETE FROM @archives a WHERE fleet = $1 AND digest IS NULL AND expires <= now()
			AND NOT EXISTS (SELECT FROM @readers r WHERE r.fleet = $1 AND r.archive = a.id AND r.expires > now())),
		dead AS (DELETE FROM @readers WHERE fleet = $1 AND expires <= now())
		SELECT true FROM here`,
		into: []any{new(bool)},
	})
}

// List yields the digest and size of each complete archive of the fleet, in no particular order.
func (a archives) List(ctx context.Context) iter.Seq2[archive.Info, error] {
	return func(yield func(archive.Info, error) bool) {
		var (
			answer []byte
			sizes  map[archive.Digest]int64
		)
		err := a.db.run(ctx, a.db.work, &statement{
			text: ` SELECT coalesce((SELECT json_object_agg(digest, size) FROM @archives WHERE fleet = $1 AND digest IS NOT NULL),
				'{}')::text FROM here`,
			into: []any{&answer},
		})
		if err == nil {
			err = json.Unmarshal(answer, &sizes)
		}
		if err != nil {
			yield(archive.Info{}, fmt.Errorf("sqlcluster: list the archives: %w", err))
			return
		}

		for d, size := range sizes {
			if !yield(archive.Info{Digest: d, Size: size}, nil) {
				return
			}
		}
	}
}
