package pgtest

import (
	"bytes"
	"crypto/rand"
	"database/sql"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// Parts of the statements that carry chunks.
const (
	writingChunks = "added AS"
	readingChunks = "renewed AS"
)

func randomBytes(n int) []byte {
	content := make([]byte, n)
	rand.Read(content)
	return content
}

func wantContent(t *testing.T, r io.Reader, want []byte) {
	t.Helper()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("read %d bytes that differ from the %d stored: %v", len(got), len(want), err)
	}
}

// Released binaries read one chunk at a time, so the rows must not depend on the batches.
func TestBatchesAreStoredAsChunks(t *testing.T) {
	eachDriver(t, func(t *testing.T, driver string) {
		for size, chunks := range map[int]int{3 * chunk: 3, 5*chunk + 1: 6} {
			c, content := still(), randomBytes(size)
			f := sqlcluster.New(open(t, driver, shared.URL()), c)
			wantContent(t, openArchive(t, f, put(t, f, content)), content)
			wantChunks(t, c, chunks)
			for n := range chunks {
				var data []byte
				must(t, admin.QueryRowContext(t.Context(), `SELECT data FROM leaderlast.upgrade_chunks
					JOIN leaderlast.upgrade_archives ON id = archive WHERE fleet = $1 AND n = $2`,
					c.Name, n).Scan(&data))
				if !bytes.Equal(data, content[n*chunk:min((n+1)*chunk, size)]) {
					t.Errorf("chunk %d of %d bytes is wrong", n, size)
				}
			}
		}
	})
}

// The size of a batch depends on how long the last one took. The clock of synctest stands still during network I/O, so
// the speed of the machine does not matter.
func TestStatementsCarryManyChunks(t *testing.T) {
	begin(t)
	synctest.Test(t, func(t *testing.T) {
		s, content := newSpy(t), randomBytes((1+2+4+8+16+16)*chunk)
		f := sqlcluster.New(s.db, still())
		r := openArchive(t, f, put(t, f, content))
		wantContent(t, r, content)
		must(t, r.Close())
		statements, _ := s.take()
		for _, part := range []string{writingChunks, readingChunks} {
			if n := strings.Count(strings.Join(statements, ""), part); n != 6 {
				t.Errorf("%d statements with %q, want 6", n, part)
			}
		}
	})
}

func TestLeaseIsRenewedOnlyWhenDue(t *testing.T) {
	begin(t)
	c := still()
	f := sqlcluster.New(admin, c)
	d := put(t, f, twoChunks())
	for left, want := range map[string]bool{"1 hour": false, "20 seconds": true} {
		r := openArchive(t, f, d)
		var before, after time.Time
		must(t, admin.QueryRowContext(t.Context(), `UPDATE leaderlast.upgrade_readers SET expires = now() + $2::interval
			WHERE fleet = $1 RETURNING expires`, c.Name, left).Scan(&before))
		wantContent(t, r, twoChunks())
		const expiry = `SELECT expires FROM leaderlast.upgrade_readers WHERE fleet = $1`
		must(t, admin.QueryRowContext(t.Context(), expiry, c.Name).Scan(&after))
		if renewed := !after.Equal(before); renewed != want {
			t.Errorf("with %s left, renewed = %v", left, renewed)
		}
		must(t, r.Close())
	}
}

func TestFailedBatchIsReadInSingleChunks(t *testing.T) {
	begin(t)
	synctest.Test(t, func(t *testing.T) { // so that the second statement is a batch on any machine
		s, content := newSpy(t), randomBytes(4*chunk)
		f := sqlcluster.New(s.db, still())
		r := openArchive(t, f, put(t, f, content))
		defer r.Close()
		_, err := io.ReadFull(r, make([]byte, chunk))
		must(t, err)
		s.once(readingChunks, func(func() error) error { return errors.New("too slow") })
		wantContent(t, r, content[chunk:])
	})
}

// BenchmarkDistantArchive writes and reads 50 MB over a round trip of 50 ms.
func BenchmarkDistantArchive(b *testing.B) {
	hosttest.Needs(b, shared != nil, "PostgreSQL")
	content := randomBytes(50e6)
	for name, driver := range map[string]string{"pgx": "pgx", "pq": "postgres"} {
		b.Run(name, func(b *testing.B) {
			check := func(err error) {
				if err != nil {
					b.Fatal(err)
				}
			}
			db, err := sql.Open(driver, urlOf("postgres", delayingProxy(b, 25*time.Millisecond)))
			check(err)
			defer db.Close()
			store := sqlcluster.New(db, still()).Archives()
			check(store.Delete(b.Context(), "")) // connects, and makes the tables
			var writing, reading time.Duration
			for b.Loop() {
				began := time.Now()
				d, err := store.Put(b.Context(), "", bytes.NewReader(content))
				check(err)
				stored := time.Now()
				r, _, err := store.Open(b.Context(), d)
				check(err)
				_, err = io.Copy(io.Discard, r)
				check(errors.Join(err, r.Close()))
				writing, reading = writing+stored.Sub(began), reading+time.Since(stored)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(writing.Seconds()/float64(b.N), "write-s")
			b.ReportMetric(reading.Seconds()/float64(b.N), "read-s")
		})
	}
}

// delayingProxy returns an address of the shared server at which bytes take delay in each direction.
func delayingProxy(b *testing.B, delay time.Duration) string {
	l := proctest.Listen(b)
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", shared.Addr())
			if err != nil {
				client.Close()
				continue
			}
			go copyDelayed(client, server, delay)
			go copyDelayed(server, client, delay)
		}
	}()
	return l.Addr().String()
}

func copyDelayed(to, from net.Conn, delay time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 4096)
	defer close(packets)
	go func() {
		defer to.Close()
		for p := range packets {
			time.Sleep(time.Until(p.due))
			_, _ = to.Write(p.data) // the other direction notices a closed connection
		}
	}()
	for buffer := make([]byte, 64<<10); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		packets <- packet{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
	}
}

func TestFailedBatchIsWrittenInSingleChunks(t *testing.T) {
	begin(t)
	for name, arrives := range map[string]bool{"the batch is lost": false, "its answer is lost": true} {
		synctest.Test(t, func(t *testing.T) { // so that the batches grow on any machine
			s, c, content, statements := newSpy(t), still(), randomBytes(7*chunk+1), 0
			s.intercept = func(text string, send func() error) error {
				if !strings.Contains(text, writingChunks) {
					return send()
				}
				if statements++; statements != 3 { // that has four chunks
					return send()
				}
				if arrives {
					must(t, send())
				}
				return errors.New("too slow")
			}
			f := sqlcluster.New(s.db, c)
			r := openArchive(t, f, put(t, f, content))
			wantContent(t, r, content)
			if must(t, r.Close()); statements != 7 {
				t.Errorf("%s: %d statements, want those of 1, 2, 4, 1, 2, 1 and 1 chunks", name, statements)
			}
		})
	}
}
