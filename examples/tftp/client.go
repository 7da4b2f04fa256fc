package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

// patience is how long a client of the demo waits for a datagram.
const patience = time.Minute

// fetch downloads a file, with a pause before each acknowledgement. Unlike real clients it never repeats its request,
// so a lost request causes an error.
func fetch(ctx context.Context, server *net.UDPAddr, name, mode string, pause time.Duration) ([]byte, error) {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: server.IP})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()

	request := fmt.Appendf([]byte{0, opRead}, "%s\x00%s\x00", name, mode)
	if _, err := conn.WriteTo(request, server); err != nil {
		return nil, err
	}

	var file []byte
	buf := make([]byte, 4+blockSize)
	number := uint16(1)
	for {
		conn.SetReadDeadline(time.Now().Add(patience))
		n, from, err := conn.ReadFrom(buf)
		if err != nil {
			return nil, fmt.Errorf("%s, block %d: %w", name, number, err)
		}
		if n >= 4 && buf[1] == opError {
			return nil, fmt.Errorf("%s: error %d: %q", name, buf[3], bytes.TrimRight(buf[4:n], "\x00"))
		}
		block, isNext := bytes.CutPrefix(buf[:n], packet(opData, number, nil))
		if !isNext {
			continue // such as a block that was sent again
		}

		time.Sleep(pause)
		if _, err := conn.WriteTo(packet(opAck, number, nil), from); err != nil {
			return nil, err
		}

		file = append(file, block...)
		if len(block) < blockSize {
			return file, nil
		}
		number++
	}
}

// startLoad calls each fetcher in its own loop. A fetch fails if it returns anything other than want.
func startLoad(ctx context.Context, want []byte, fetchers ...func() ([]byte, error)) *show.Load {
	load := show.NewLoad(ctx)
	for _, fetch := range fetchers {
		load.Add(time.Millisecond, func() error {
			got, err := fetch()
			if err == nil && !bytes.Equal(got, want) {
				err = fmt.Errorf("%d bytes have arrived that are not the %d of the file", len(got), len(want))
			}
			return err
		})
	}
	return load
}
