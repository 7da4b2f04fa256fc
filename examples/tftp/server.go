package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"log"
	"net"
	"os"
	"strings"
	"sync"
	"time"
)

// Opcodes and error codes of RFC 1350.
const (
	opRead, opWrite, opData, opAck, opError = 1, 2, 3, 4, 5

	errOther, errNotFound, errDenied, errIllegal = 0, 1, 2, 4
)

const (
	blockSize    = 512 // a shorter block is the last one
	ackTimeout   = time.Second
	maxSends     = 5   // attempts per block
	maxTransfers = 256 // concurrent transfers; further requests queue in the kernel
)

var errUnreadable = errors.New("the file cannot be read")

// A server answers read requests. It ignores their options, as RFC 2347 allows.
type server struct {
	requests net.PacketConn
	root     *os.Root
	report   func(name string) (done func(error)) // reports a request to canary analysis
}

// serve answers requests until stop is called, and returns when their transfers have ended.
func (s *server) serve() error {
	var transfers sync.WaitGroup
	defer transfers.Wait()
	var active sync.Map
	slots := make(chan struct{}, maxTransfers)
	for buf := make([]byte, blockSize); ; {
		n, client, err := s.requests.ReadFrom(buf)
		if err != nil {
			return err
		}
		// A client that has waited for a restart may have sent its request more than once.
		request := string(buf[:n])
		id := client.String() + " " + request
		if _, repeated := active.LoadOrStore(id, true); repeated {
			continue
		}
		slots <- struct{}{}
		transfers.Go(func() {
			defer func() { active.Delete(id); <-slots }()
			if err := s.answer(client.(*net.UDPAddr), request); err != nil {
				log.Printf("transfer to %v failed: %v", client, err)
			}
		})
	}
}

// stop makes serve stop reading. Unread requests stay queued in the socket.
func (s *server) stop(context.Context) error { return s.requests.SetReadDeadline(time.Now()) }

// answer responds to a request with the file or an error, from a new port.
func (s *server) answer(client *net.UDPAddr, request string) error {
	if len(request) < 2 || request[0] != 0 || request[1] != opRead && request[1] != opWrite {
		return nil // an answer to a stray error could go back and forth for ever
	}
	done := s.report("transfer")
	defer done(nil) // only the first call counts; invalid requests and abandoned transfers are not the server's fault
	conn, err := net.DialUDP("udp", &net.UDPAddr{IP: s.requests.LocalAddr().(*net.UDPAddr).IP}, client)
	if err != nil {
		done(err)
		return err
	}
	defer conn.Close()
	fields := strings.Split(request[2:], "\x00")
	if request[1] == opWrite {
		return refuse(conn, errDenied, "this server is read-only")
	}
	if len(fields) < 3 || !strings.EqualFold(fields[1], "octet") && !strings.EqualFold(fields[1], "netascii") {
		return refuse(conn, errIllegal, "a request has a file name and the mode octet or netascii")
	}
	file, err := s.open(strings.TrimLeft(fields[0], "/"))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return refuse(conn, errNotFound, "no such file")
	case err != nil:
		return refuse(conn, errDenied, "not a file that this server may read")
	}
	defer file.Close()
	var content io.Reader = file
	if strings.EqualFold(fields[1], "netascii") {
		content = &netascii{text: file}
	}
	if err = send(conn, content); errors.Is(err, errUnreadable) {
		done(err)
	}
	return err
}

// open opens a regular file below the root. Opening a pipe would block.
func (s *server) open(name string) (*os.File, error) {
	info, err := s.root.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fs.ErrPermission
	}
	return s.root.Open(name)
}

func packet(op, number uint16, rest []byte) []byte {
	return append(binary.BigEndian.AppendUint16([]byte{0, byte(op)}, number), rest...)
}

func refuse(conn net.Conn, code uint16, why string) error {
	_, err := conn.Write(packet(opError, code, []byte(why+"\x00")))
	return err
}

// send sends r block by block. After 32 MiB the numbers begin again at 0.
func send(conn net.Conn, r io.Reader) error {
	block := make([]byte, blockSize)
	for number := uint16(1); ; number++ {
		n, err := io.ReadFull(r, block)
		if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
			return errors.Join(errUnreadable, err, refuse(conn, errOther, errUnreadable.Error()))
		}
		if err := sendBlock(conn, number, block[:n]); err != nil || n < blockSize {
			return err
		}
	}
}

// sendBlock sends a block and waits for its acknowledgement. It resends only after a timeout: resending after a
// duplicate acknowledgement would double every later block (RFC 1123, 4.2.3.1).
func sendBlock(conn net.Conn, number uint16, block []byte) (err error) {
	ack := packet(opAck, number, nil)
	reply := make([]byte, blockSize)
	for range maxSends {
		if _, err := conn.Write(packet(opData, number, block)); err != nil {
			return err
		}
		for err = conn.SetReadDeadline(time.Now().Add(ackTimeout)); err == nil; {
			var n int
			switch n, err = conn.Read(reply); {
			case bytes.HasPrefix(reply[:n], ack):
				return nil
			case bytes.HasPrefix(reply[:n], []byte{0, opError}):
				return errors.New("the client has cancelled it")
			}
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
	}
	return err
}

// A netascii reads text with each LF as CR LF, and each CR as CR NUL (RFC 764).
type netascii struct {
	text    io.Reader
	pending []byte
}

func (a *netascii) Read(p []byte) (int, error) {
	if len(a.pending) == 0 {
		n, err := a.text.Read(p)
		if n == 0 {
			return 0, err
		}
		a.pending = bytes.ReplaceAll(bytes.ReplaceAll(p[:n], []byte("\r"), []byte("\r\x00")), []byte("\n"), []byte("\r\n"))
	}
	n := copy(p, a.pending)
	a.pending = a.pending[n:]
	return n, nil
}
