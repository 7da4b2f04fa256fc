// Command listener is built with the oldest library version. It listens on RESTART_TEST_BEFORE. It prints the inodes of
// its sockets as the field Open, and executes another binary on command.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/restart"
)

func main() {
	s, err := restart.New(restart.Config{})
	if err != nil {
		log.Fatal(err)
	}
	l, err := s.Listen(context.Background(), "tcp", os.Getenv("RESTART_TEST_BEFORE"))
	if err != nil {
		log.Fatal(err)
	}
	s.Ready()
	var sockets []string
	for fd := range 100 {
		if to, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd)); strings.HasPrefix(to, "socket:") {
			sockets = append(sockets, to)
		}
	}
	fmt.Printf("{\"Addr\":%q,\"Open\":%q}\n", l.Addr(), strings.Join(sockets, " "))
	var next string
	fmt.Scanln(&next)
	log.Fatal(s.Exec().Restart(context.Background(), next))
}
