package main

import (
	"os"
	"path/filepath"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
)

// This file lets the binary replace a raftkv of library version 0.6.0 or older. Leave it out of your copy.

// legacyCerts returns the function of the flag -certs, whose value is a directory with all three TLS files.
func legacyCerts(peers *raftcluster.TransportConfig) func(dir string) error {
	return func(dir string) error {
		if dir == "" {
			return nil
		}
		peers.CAFile = filepath.Join(dir, "ca.pem")
		peers.CertFile = filepath.Join(dir, "member.pem")
		peers.KeyFile = filepath.Join(dir, "member.key")
		return nil
	}
}

// legacyDir returns the upgrade directory that an older raftkv has created inside its data directory. If there is none,
// it returns "", which selects the default.
func legacyDir(data string) string {
	dir := filepath.Join(data, "upgrades")
	if _, err := os.Stat(dir); err != nil {
		return ""
	}
	return dir
}
