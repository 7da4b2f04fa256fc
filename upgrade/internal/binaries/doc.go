// Package binaries owns the files beside the running binary.
package binaries
