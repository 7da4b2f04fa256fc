// Package sysinfo queries the operating system about this machine: mounts, free space, file owners, systemd units, and
// other processes that run the same binary. Apart from taking file locks, it changes nothing.
//
// Start reading in sysinfo.go, which has the portable code. The only engine package that it imports is binfile.
package sysinfo
