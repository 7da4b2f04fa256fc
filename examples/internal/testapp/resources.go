//go:build linux

package main

import (
	"bytes"
	"log"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// leakDescriptors takes every descriptor as soon as it is free. Like C code, it does not ask for close-on-exec.
func leakDescriptors() {
	for {
		if _, err := syscall.Open(os.DevNull, 0, 0); err != nil {
			time.Sleep(100 * time.Microsecond)
		}
	}
}

// usedMemory is never freed.
var usedMemory [][]byte

func useMemory(mebibytes int) {
	for range mebibytes {
		usedMemory = append(usedMemory, bytes.Repeat([]byte{1}, 1<<20))
	}
}

func useThreads() {
	for range 1000 {
		go func() {
			runtime.LockOSThread()
			select {}
		}()
	}
}

// blockThreads occupies six threads at once, as requests do that wait for a disk.
func blockThreads() {
	var calls sync.WaitGroup
	for range 6 {
		calls.Go(func() { syscall.Nanosleep(&syscall.Timespec{Sec: 1}, nil) })
	}
	calls.Wait()
	log.Println(version, "has blocked threads")
}
