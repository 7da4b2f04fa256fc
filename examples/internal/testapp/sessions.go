//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
)

// acceptSessions serves sessions without net/http. Each begins with an HTTP request, like one of hijackSession.
func acceptSessions(listener net.Listener) error {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			lines := bufio.NewReader(conn)
			if _, err := http.ReadRequest(lines); err == nil {
				answerLines(conn, lines)
			}
		}()
	}
}

func hijackSession(w http.ResponseWriter, _ *http.Request) {
	conn, buffers, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	answerLines(conn, buffers.Reader)
}

// answerLines answers each line with the version and the PID.
func answerLines(w io.Writer, r io.Reader) {
	for lines := bufio.NewScanner(r); lines.Scan(); {
		fmt.Fprintln(w, identity())
	}
}
