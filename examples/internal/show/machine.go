package show

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"

	"github.com/leaderlast/leaderlast/internal/freeport"
)

// FreeAddresses returns count unused loopback addresses. They share a random loopback IP, if the system has more than
// 127.0.0.1, as Linux does. The ports are below the ephemeral range, so that no outgoing connection takes one before
// the server listens.
func FreeAddresses(count int) ([]string, error) {
	host := fmt.Sprintf("127.%d.%d.%d", 1+rand.IntN(254), rand.IntN(256), 1+rand.IntN(254))
	var addrs []string
	for try := 0; len(addrs) < count; try++ {
		l, err := net.Listen("tcp", fmt.Sprintf("%s:%d", host, 12000+rand.IntN(20000)))
		switch {
		case err == nil:
			defer freeport.Release(l) // held until the end, so that no port is chosen twice
			addrs = append(addrs, l.Addr().String())
		case try > 100*count:
			return nil, fmt.Errorf("find a free port: %w", err)
		case len(addrs) == 0:
			host = "127.0.0.1"
		}
	}
	return addrs, nil
}

// CopyFile copies a file with its mode. It blocks forks meanwhile, because a child would inherit the open file, and a
// binary that is open for writing cannot be executed (golang/go#22315).
func CopyFile(from, to string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	r, err := os.Open(from)
	if err != nil {
		return err
	}
	defer r.Close()
	info, err := r.Stat()
	if err != nil {
		return err
	}
	w, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, info.Mode())
	if err != nil {
		return err
	}
	_, err = io.Copy(w, r)
	return errors.Join(err, w.Close())
}
