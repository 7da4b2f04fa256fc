//go:build !linux

package liveness

import "context"

// A Server is a stub, since this system cannot find processes by their binary.
type Server struct{}

// Find returns nil, because only Linux's /proc is searched for servers.
func Find(context.Context, string, string) *Server { return nil }

// HasProcess returns true, because the opposite cannot be known.
func (*Server) HasProcess() bool { return true }

// Restarter returns "".
func (*Server) Restarter(context.Context) string { return "" }

// Output returns nil.
func (*Server) Output(context.Context) []string { return nil }

// Close does nothing.
func (*Server) Close() {}
