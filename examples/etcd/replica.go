package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"

	etcdversion "go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/leaderlast/leaderlast/tracking"
)

const pageSize = 100 // keys that a checksum reads at a time

// A replica has the hooks that look at this member's own data.
type replica struct {
	etcd *etcdserver.EtcdServer
	dir  string
}

// checksum is upgrade.Config.Checksum. etcd's HashKV would not do: it changes with every compaction.
func (r replica) checksum(ctx context.Context, at tracking.Revision) (scheme string, sum []byte, err error) {
	rev, err := strconv.ParseInt(string(at), 10, 64)
	if err != nil {
		return "", nil, err
	}

	page := withPrefix(dataPrefix)
	hash := sha256.New()
	for {
		// EtcdServer.Range would count all remaining keys for each page, which takes quadratic time.
		got, err := call(ctx, r.etcd, func(ctx context.Context) (*mvcc.RangeResult, error) {
			return r.etcd.KV().Range(ctx, page.Key, page.RangeEnd, mvcc.RangeOptions{Limit: pageSize, Rev: rev})
		})
		if err != nil {
			return "", nil, err
		}

		for _, kv := range got.KVs {
			fmt.Fprintf(hash, "%d %d %s%s", len(kv.Key), len(kv.Value), kv.Key, kv.Value)
			page.Key = []byte(string(kv.Key) + "\x00") // the next page starts after this key
		}
		if len(got.KVs) < pageSize {
			return "sha256-v1", hash.Sum(nil), nil
		}
	}
}

// versionFile returns the path of the file that records which etcd version a release embeds.
func (r replica) versionFile(release string) string {
	return filepath.Join(r.dir, "etcd-of-"+url.PathEscape(release))
}

// register records the version of etcd in the running release, for its successors.
func (r replica) register(release string) error {
	if known, _ := os.ReadFile(r.versionFile(release)); string(known) == etcdversion.Version {
		return nil
	}
	return os.WriteFile(r.versionFile(release), []byte(etcdversion.Version), 0o600)
}

// readable is upgrade.Config.Readable. Once all members run a new minor version, etcd raises its cluster version and
// then its storage version, and the previous minor version no longer starts.
func (r replica) readable(_ context.Context, release string) error {
	major, minor, err := r.etcdVersionOf(release)
	if err != nil {
		return fmt.Errorf("the etcd version of %s is unknown; write it to %s: %w", release, r.versionFile(release), err)
	}

	current := r.etcd.ClusterVersion()
	if current == nil {
		return nil
	}
	newerMajor := current.Major > major
	newerMinor := current.Major == major && current.Minor > minor
	if newerMajor || newerMinor {
		return fmt.Errorf("%s has etcd %d.%d, but the cluster version is %v: run etcdctl downgrade enable first",
			release, major, minor, current)
	}
	return nil
}

// etcdVersionOf returns the version of etcd that a release has registered.
func (r replica) etcdVersionOf(release string) (major, minor int64, err error) {
	text, err := os.ReadFile(r.versionFile(release))
	if err != nil {
		return 0, 0, err
	}
	_, err = fmt.Sscanf(string(text), "%d.%d", &major, &minor)
	return major, minor, err
}
