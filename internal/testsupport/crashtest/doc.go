// Package crashtest says what a power cut may leave of files that a piece of code writes,
// by the system calls that it really makes.
package crashtest
