package main

import "log"

func main() { log.Fatal(newServer().ListenAndServe()) }
