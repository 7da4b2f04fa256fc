package main

import (
	"cmp"
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
	etcderrors "go.etcd.io/etcd/server/v3/etcdserver/errors"
	"go.etcd.io/raft/v3"
)

// call runs f, and keeps etcd from closing its files meanwhile. It returns the cause of ctx as soon as that is done.
func call[T any](ctx context.Context, s *etcdserver.EtcdServer, f func(context.Context) (T, error)) (T, error) {
	var none T
	if ctx.Err() != nil {
		return none, context.Cause(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// f may outlive this call, so result and err are read only after done is closed.
	var result T
	var err error
	done := make(chan struct{})
	s.GoAttach(func() {
		defer close(done)
		result, err = f(ctx)
	})

	select {
	case <-done:
		if err != nil {
			return none, cmp.Or(context.Cause(ctx), err)
		}
		return result, nil
	case <-ctx.Done():
		return none, context.Cause(ctx)
	case <-s.StoppingNotify():
		return none, etcderrors.ErrStopped
	}
}

// read reads the local replica. Unless r is serializable, it first waits until all committed entries are applied.
func read(ctx context.Context, s *etcdserver.EtcdServer, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	return call(ctx, s, func(ctx context.Context) (*pb.RangeResponse, error) {
		// A read can safely be repeated under the new leader.
		for {
			got, err := s.Range(ctx, r)
			if !errors.Is(err, etcderrors.ErrLeaderChanged) {
				return got, err
			}
		}
	})
}

// propose submits a write to etcd. It returns ErrLeaderChanged as soon as there is a new leader. Such a write may or
// may not take effect.
func propose[In, Out any](ctx context.Context, s *etcdserver.EtcdServer,
	write func(context.Context, In) (Out, error), in In) (Out, error) {
	for {
		// A leader drops writes during a leadership transfer. A follower is not notified, and would only time out.
		attempt, cancel := untilLeaderChanges(ctx, s)
		out, err := call(attempt, s, func(ctx context.Context) (Out, error) { return write(ctx, in) })
		cancel()

		// The leader itself gets an error for a dropped write, and can retry.
		if !errors.Is(err, raft.ErrProposalDropped) {
			return out, err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// untilLeaderChanges returns a context that the next change of leader cancels, with the cause ErrLeaderChanged.
func untilLeaderChanges(ctx context.Context, s *etcdserver.EtcdServer) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	changed := s.LeaderChangedNotify()
	go func() {
		select {
		case <-changed:
			cancel(etcderrors.ErrLeaderChanged)
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(nil) }
}
