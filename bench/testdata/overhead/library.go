package main

import (
	"log"
	"os"

	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

func main() {
	if os.Getenv("ONLY_LINKED") != "" {
		log.Fatal(newServer().ListenAndServe())
	}

	self := httpserver.New(httpserver.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	if err := self.ListenAndServe(newServer()); err != nil {
		log.Fatal(err)
	}
}
