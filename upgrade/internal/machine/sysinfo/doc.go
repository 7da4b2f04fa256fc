// Package sysinfo queries the operating system about this machine: mounts, free space, file owners, systemd units, and
// other processes that run the same binary. Apart from taking file locks, it changes nothing.
//
// Start reading in sysinfo.go, mounts.go and systemd_unit.go, which have the portable code. The only engine package
// that it imports is binfile.
package sysinfo
