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

// Opcodes of RFC 1350.
const (
	opRead  = 1
	opWrite = 2
	opData  = 3
	opAck   = 4
	opError = 5
)

// Error codes of RFC 1350.
const (
	errOther    = 0
	errNotFound = 1
	errDenied   = 2
	errIllegal  = 4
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

	var active sync.Map // the requests that are being answered
	slots := make(chan struct{}, maxTransfers)
	buf := make([]byte, blockSize)
	for {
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
			defer func() {
				active.Delete(id)
				<-slots
			}()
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
	if !isRequest(request) {
		return nil // an answer to a stray error could go back and forth for ever
	}

	// Only the first call of done counts. Invalid requests and abandoned transfers are not the server's fault.
	done := s.report("transfer")
	defer done(nil)

	local := &net.UDPAddr{IP: s.requests.LocalAddr().(*net.UDPAddr).IP}
	conn, err := net.DialUDP("udp", local, client)
	if err != nil {
		done(err)
		return err
	}
	defer conn.Close()

	err = s.transfer(conn, request)
	if errors.Is(err, errUnreadable) {
		done(err)
	}
	return err
}

// isRequest reports whether a datagram begins with the two-byte opcode of a read or write request.
func isRequest(datagram string) bool {
	if len(datagram) < 2 || datagram[0] != 0 {
		return false
	}
	return datagram[1] == opRead || datagram[1] == opWrite
}

// transfer sends the file that request names over conn, or the reason why it cannot.
func (s *server) transfer(conn net.Conn, request string) error {
	if request[1] == opWrite {
		return refuse(conn, errDenied, "this server is read-only")
	}

	// The file name and the mode follow the opcode. Each ends with a zero byte.
	name, rest, _ := strings.Cut(request[2:], "\x00")
	mode, _, complete := strings.Cut(rest, "\x00")
	isText := strings.EqualFold(mode, "netascii")
	knownMode := isText || strings.EqualFold(mode, "octet")
	if !complete || !knownMode {
		return refuse(conn, errIllegal, "a request has a file name and the mode octet or netascii")
	}

	file, err := s.open(strings.TrimLeft(name, "/"))
	if errors.Is(err, fs.ErrNotExist) {
		return refuse(conn, errNotFound, "no such file")
	}
	if err != nil {
		return refuse(conn, errDenied, "not a file that this server may read")
	}
	defer file.Close()

	if isText {
		return send(conn, &netascii{text: file})
	}
	return send(conn, file)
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

// packet encodes an opcode, a block number or an error code, and the rest of a datagram.
func packet(op, number uint16, rest []byte) []byte {
	return append(binary.BigEndian.AppendUint16([]byte{0, byte(op)}, number), rest...)
}

// refuse sends an error to the client, which ends the transfer.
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

		if err := sendBlock(conn, number, block[:n]); err != nil {
			return err
		}
		if n < blockSize {
			return nil // that was the last block
		}
	}
}

// sendBlock sends a block and waits for its acknowledgement.
func sendBlock(conn net.Conn, number uint16, block []byte) error {
	for attempt := 1; ; attempt++ {
		if _, err := conn.Write(packet(opData, number, block)); err != nil {
			return err
		}

		// Resend only after a timeout. Resending after a duplicate acknowledgement would double every later block
		// (RFC 1123, 4.2.3.1).
		err := awaitAck(conn, number)
		timedOut := errors.Is(err, os.ErrDeadlineExceeded)
		if !timedOut || attempt == maxSends {
			return err
		}
	}
}

// awaitAck waits up to ackTimeout for the acknowledgement of a block. It ignores those of other blocks.
func awaitAck(conn net.Conn, number uint16) error {
	if err := conn.SetReadDeadline(time.Now().Add(ackTimeout)); err != nil {
		return err
	}

	ack := packet(opAck, number, nil)
	reply := make([]byte, blockSize)
	for {
		n, err := conn.Read(reply)
		switch {
		case bytes.HasPrefix(reply[:n], ack):
			return nil
		case bytes.HasPrefix(reply[:n], []byte{0, opError}):
			return errors.New("the client has cancelled it")
		case err != nil:
			return err
		}
	}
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
		// CR comes first, or the CR of each new CR LF would be replaced too.
		escaped := bytes.ReplaceAll(p[:n], []byte("\r"), []byte("\r\x00"))
		a.pending = bytes.ReplaceAll(escaped, []byte("\n"), []byte("\r\n"))
	}

	n := copy(p, a.pending)
	a.pending = a.pending[n:]
	return n, nil
}
