//go:build !unix

package datafiles

func mayWrite(string) error { return nil }
func mayRead(string) error  { return nil }
