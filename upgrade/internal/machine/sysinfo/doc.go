// Package sysinfo is what the operating system says of this machine: mounts, free space,
// owners, service units, and which other processes run the same file. It changes
// nothing.
//
// Start reading in host.go, which has what all systems share. It imports program, and
// no other part of the engine.
package sysinfo
