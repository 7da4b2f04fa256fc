package raftcluster

import (
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// openPortVariable is the environment variable that stands for TransportConfig.AllowOpenPort.
const openPortVariable = "LEADERLAST_ALLOW_OPEN_PORT"

// admitOpenPort returns an error if a new member would serve a port beyond loopback without authentication, although
// nobody has allowed that. An existing member only gets a warning, because it must start again after any upgrade.
func (t *Transport) admitOpenPort(logs raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore) error {
	port := JoinConfig{Members: t.toMembers}.portExposure().openPort()
	if port == "" || t.config.AllowOpenPort || isOn(os.Getenv(openPortVariable)) {
		return nil
	}

	const remedy = "name the three TLS files; or, if only members can reach the port, " +
		"set TransportConfig.AllowOpenPort or " + openPortVariable + "=1"
	isNew, err := isNewMember(logs, stable, snapshots)
	if err != nil {
		return fmt.Errorf("raftcluster: read raft's stores: %w", err)
	}
	if isNew {
		return fmt.Errorf("raftcluster: anyone who reaches the raft port %s could write this new member's data: %s: %w",
			port, remedy, fs.ErrInvalid)
	}

	t.log.Warn("anyone who reaches the raft port can write this member's data", "address", port, "do", remedy)
	return nil
}

// isNewMember reports whether the stores show that this member has never been part of a running cluster.
func isNewMember(logs raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore) (bool, error) {
	// Stores in memory are empty at every start, so they show nothing.
	_, logsInMemory := logs.(*raft.InmemStore)
	_, stableInMemory := stable.(*raft.InmemStore)
	if logsInMemory || stableInMemory {
		return false, nil
	}

	last, err := logs.LastIndex()
	if err != nil {
		return false, err
	}
	taken, err := snapshots.List()
	if err != nil {
		return false, err
	}

	// The application may just have written the first entry, with raft.BootstrapCluster.
	return last <= 1 && len(taken) == 0, nil
}

// isOn reports whether value, that of an environment variable, clearly means yes.
func isOn(value string) bool {
	return slices.Contains([]string{"1", "true", "yes", "on"}, strings.ToLower(strings.TrimSpace(value)))
}
