package frameworks

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// reportCalls returns an interceptor that reports the calls of a native gRPC server to canary analysis. Install it with
// grpc.ChainUnaryInterceptor(reportCalls(self.Request)), before any interceptor that recovers from panics.
func reportCalls(request func(name string) (done func(error))) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		done := request(info.FullMethod)
		resp, err := next(ctx, req)
		switch status.Code(err) {
		case codes.OK, codes.Unknown, codes.DeadlineExceeded, codes.Internal, codes.Unavailable, codes.DataLoss:
			done(err)
		default: // the client's mistake
			done(fs.ErrInvalid)
		}
		return resp, err
	}
}

// endAtDraining returns an interceptor that ends every stream when a restart begins, so that its client reconnects.
// Install it with grpc.StreamInterceptor(endAtDraining(self.Sockets)).
func endAtDraining(sockets *restart.Sockets) grpc.StreamServerInterceptor {
	return func(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
		done := make(chan error, 1)
		go func() { done <- next(srv, s) }()
		select {
		case err := <-done:
			return err
		case <-sockets.Draining():
		}

		select {
		case err := <-done: // a short streaming call still finishes
			return err
		case <-time.After(time.Second):
			return status.Error(codes.Unavailable, "the server restarts")
		}
	}
}

func TestReportCalls(t *testing.T) {
	broken := status.Error(codes.Internal, "broken")
	for _, c := range []struct{ returned, want error }{
		{returned: nil, want: nil},
		{returned: broken, want: broken},
		{returned: status.Error(codes.NotFound, "no such key"), want: fs.ErrInvalid},
	} {
		reported := errors.New("nothing was reported")
		intercept := reportCalls(func(string) func(error) {
			return func(err error) { reported = err }
		})
		handler := func(context.Context, any) (any, error) { return nil, c.returned }

		_, err := intercept(t.Context(), nil, &grpc.UnaryServerInfo{}, handler)
		if !errors.Is(err, c.returned) || !errors.Is(reported, c.want) {
			t.Errorf("the handler returns %v: the client gets %v, and the report is %v", c.returned, err, reported)
		}
	}
}
