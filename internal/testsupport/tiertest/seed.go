package tiertest

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

const seedVariable = "LEADERLAST_SEED"

// Seed returns the first seed of a randomized test. It is 1 before a merge, so that a commit always gets the same
// cases, and new in each call in the proof tier. LEADERLAST_SEED overrides both.
func Seed(t testing.TB) uint64 {
	t.Helper()
	if text := os.Getenv(seedVariable); text != "" {
		seed, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			t.Fatalf("%s is %q; set it to the number that a failed test has logged", seedVariable, text)
		}
		return seed
	}
	if Selected() != Proof {
		return 1
	}
	seed := rand.Uint64N(1 << 31)
	t.Logf("to repeat this test, set %s=%s %s=%d", variable, Proof, seedVariable, seed)
	return seed
}
