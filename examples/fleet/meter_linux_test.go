package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
)

// A meter is a proxy that counts the traffic between the servers and PostgreSQL.
type meter struct {
	statements atomic.Int64 // BEGIN and COMMIT included
	pings      atomic.Int64 // empty statements, with which pgx checks a connection after a second of idleness
	bytes      atomic.Int64 // size of the responses
}

// startMeter starts a meter for the database at addr, and returns it with its own address. It does not support TLS.
func startMeter(t testing.TB, addr string) (*meter, string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { l.Close() })
	m := &meter{}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go m.relay(client, addr)
		}
	}()
	return m, l.Addr().String()
}

func (m *meter) relay(client net.Conn, addr string) {
	defer client.Close()
	database, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer database.Close()
	go func() {
		defer client.Close()
		io.Copy(io.MultiWriter(client, m), database)
	}()

	// A message is a letter, its length, and the rest. The first one has no letter.
	r := bufio.NewReader(io.TeeReader(client, database))
	for kind := byte(0); err == nil; kind, err = r.ReadByte() {
		var length uint32
		if binary.Read(r, binary.BigEndian, &length) != nil {
			return
		}
		body := make([]byte, length-4)
		if _, err := io.ReadFull(r, body); err != nil {
			return
		}
		switch {
		case kind == 'Q' && strings.HasPrefix(string(body), "-- ping"):
			m.pings.Add(1)
		case kind == 'Q' || kind == 'E': // Query, or Execute
			m.statements.Add(1)
		}
	}
}

// Write counts the bytes of an answer.
func (m *meter) Write(p []byte) (int, error) {
	m.bytes.Add(int64(len(p)))
	return len(p), nil
}
