// Package cleanup tests that a restart runs the deferred calls of main, whatever they do. The tests upgrade the server
// of package testapp, which counts votes in memory and saves them in a deferred call.
package cleanup
