package sysinfo

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestBlockSize(t *testing.T) {
	for _, c := range []struct {
		s    unix.Statfs_t
		want int64
	}{
		{unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096}, 4096},
		{unix.Statfs_t{Bsize: 4096}, 4096},
	} {
		if got := blockSize(c.s); got != c.want {
			t.Errorf("%d, want %d", got, c.want)
		}
	}
}
