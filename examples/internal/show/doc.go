// Package show has the helpers that the demos share. They build binaries, run commands and servers as separate
// processes, send requests, and stop everything on Ctrl-C.
package show
