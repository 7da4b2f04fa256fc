// Package freeport lets demos and tests pass an address that they have reserved to a server.
//
// Closing the listener is not enough. A child process that another goroutine has just forked holds
// a copy of the socket until its exec, and until then the server gets "address already in use".
package freeport
