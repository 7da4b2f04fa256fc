// Package program is the file that runs: its digest, and the names of everything
// that is kept beside it. Those names follow from its path alone, since a program has
// to find them before it has read any configuration.
//
// Start reading at Program, which has the names of all files in program.go. It imports
// archive, for the digest, and nothing of the rooms beside it.
package program
