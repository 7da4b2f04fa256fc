package main

import "os"

var crashes string // set by the linker for a bad release

func init() {
	if crashes != "" && os.Getenv("LEADERLAST_PROBE") == "" {
		panic("this release crashes at its start")
	}
}
