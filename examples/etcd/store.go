package main

import (
	"bytes"
	"context"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"

	"github.com/leaderlast/leaderlast/tracking"
)

// A store implements tracking.Store on the etcd keys under a prefix, which no other code may write or delete. It uses
// etcd's revisions. A value of tracking.MaxValue fits etcd's default request limit of 1.5 MiB.
type store struct {
	etcd   *etcdserver.EtcdServer
	prefix string
}

// revision converts a revision of etcd, in which 0 stands for a missing key.
func revision(n int64) tracking.Revision {
	if n == 0 {
		return ""
	}
	return tracking.Revision(strconv.FormatInt(n, 10))
}

// get returns the entry for key, or nil if the key is missing.
func (s store) get(ctx context.Context, key string) (*mvccpb.KeyValue, error) {
	got, err := read(ctx, s.etcd, &pb.RangeRequest{Key: []byte(s.prefix + key)})
	if err != nil || len(got.Kvs) == 0 {
		return nil, err
	}
	return got.Kvs[0], nil
}

func (s store) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	if err := tracking.Check(key, nil); err != nil {
		return nil, "", err
	}
	kv, err := s.get(ctx, key)
	return kv.GetValue(), revision(kv.GetModRevision()), err
}

func (s store) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if err := tracking.Check(key, value); err != nil {
		return "", err
	}

	kv, err := s.get(ctx, key)
	if err != nil {
		return "", err
	}
	if revision(kv.GetModRevision()) != old {
		return "", tracking.ErrConflict
	}

	// Every replica evaluates the condition itself. One that has missed or added a write counts revisions differently
	// from then on, but still agrees on the key's version, so it can report its damage.
	put := &pb.PutRequest{Key: []byte(s.prefix + key), Value: bytes.Clone(value)}
	unchanged := &pb.Compare{
		Key:         put.Key,
		Target:      pb.Compare_VERSION,
		TargetUnion: &pb.Compare_Version{Version: kv.GetVersion()},
	}
	result, err := propose(ctx, s.etcd, s.etcd.Txn, &pb.TxnRequest{
		Compare: []*pb.Compare{unchanged},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}},
	})
	if err != nil {
		return "", err
	}
	if !result.Succeeded {
		return "", tracking.ErrConflict
	}
	return revision(result.Header.Revision), nil
}

// Wait finds changes by the keys' current revisions, so compaction cannot hide any.
func (s store) Wait(ctx context.Context, since tracking.Revision) (keys []string, now tracking.Revision, err error) {
	after, _ := strconv.ParseInt(string(since), 10, 64) // 0 if it is not a revision
	changed, err := call(ctx, s.etcd, func(ctx context.Context) (*pb.RangeResponse, error) {
		return s.awaitChanges(ctx, after)
	})
	if err != nil {
		return nil, "", err
	}

	for _, kv := range changed.Kvs {
		keys = append(keys, string(kv.Key[len(s.prefix):]))
	}
	return keys, revision(changed.Header.Revision), nil
}

// awaitChanges returns the keys that have changed since the revision after. If there are none, it waits for one.
func (s store) awaitChanges(ctx context.Context, after int64) (*pb.RangeResponse, error) {
	query := withPrefix(s.prefix)
	query.MinModRevision = after + 1
	query.KeysOnly = true
	query.Serializable = true

	// The watch serves only to wake up. It starts before the read, so that it sees every change that the read misses.
	watch := s.etcd.Watchable().NewWatchStream()
	defer watch.Close()
	if _, err := watch.Watch(ctx, clientv3.AutoWatchID, query.Key, query.RangeEnd, 0); err != nil {
		return nil, err
	}

	got, err := s.etcd.Range(ctx, query)
	if err != nil {
		return nil, err
	}
	unknownRevision := after <= 0 || after > got.Header.Revision
	if unknownRevision {
		// A response without keys means that any key may have changed.
		return &pb.RangeResponse{Header: got.Header}, nil
	}
	if len(got.Kvs) > 0 {
		return got, nil
	}

	select {
	case <-watch.Chan():
		return s.etcd.Range(ctx, query)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
