package watchdog

import (
	"strings"
	"time"
)

// readyTimeout is ample for a process to start and to say that it watches.
const readyTimeout = 30 * time.Second

// A Config is what a watchdog has to know.
type Config struct {
	Confirm time.Duration // from a start to its confirmation; in the bake time, between two heartbeats
	Stop    time.Duration // until the next program takes the place of this one
	Bake    bool          // it watches this program through its bake time, and no trial
}

// A setup is the first line that a watchdog reads. What comes from the operating system is in
// bytes, since JSON would replace those of a string that are not UTF-8.
type setup struct {
	Config
	Program, Dir []byte
	Args, Env    []byte // each word ends with a zero byte
	Umask        *int
}

func joinWords(words []string) (b []byte) {
	for _, word := range words {
		b = append(append(b, word...), 0)
	}
	return b
}

func splitWords(b []byte) []string {
	words := strings.Split(string(b), "\x00")
	return words[:len(words)-1]
}

// margin is what a program that watches itself gets on top, to do so.
func (c Config) margin() time.Duration {
	return min(max(c.Confirm/4, 5*time.Second), time.Minute)
}
