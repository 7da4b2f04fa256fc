// Command stub runs the shell script that a test has appended to its binary, after a zero byte. One build can so stand
// in for any native server.
package main

import (
	"bytes"
	"os"
	"syscall"
)

func main() {
	self, err := os.ReadFile(os.Args[0])
	if err != nil {
		panic(err)
	}
	script := self[bytes.LastIndexByte(self, 0)+1:]
	panic(syscall.Exec("/bin/sh", []string{"sh", "-c", string(script)}, os.Environ()))
}
