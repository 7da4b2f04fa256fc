package sqlcluster

import "time"

const (
	maxBatch  = 16                     // chunks in one statement: 4 MiB
	batchTime = 500 * time.Millisecond // the record's statements wait about this long for one batch
)

// nextBatch adapts the transfer of an archive to the speed of the database. It returns how many chunks the next
// statement should carry to last about batchTime, given the size and duration of the previous one. The batch at most
// doubles, but shrinks at once.
func nextBatch(chunks int64, took time.Duration) int64 {
	return max(1, min(2*chunks, maxBatch, chunks*int64(batchTime)/int64(max(took, 1))))
}
