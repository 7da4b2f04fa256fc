package frameworks

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/apipb"
)

type (
	message = apipb.Mixin // any message with a string field

	// A caller calls a method. The request is an order for answer.
	caller func(ctx context.Context, method, order string) error
)

const method = "/shop.v1.OrderService/CreateCheckoutSession"

// answer implements every method.
func answer(ctx context.Context, order string, sendHeader func()) (*message, error) {
	switch order {
	case "fail":
		return nil, errors.New("broken")
	case "hang after the header":
		sendHeader()
		fallthrough
	case "hang":
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &message{Name: order}, nil
}

func grpcGo(t *testing.T) (*server, caller) {
	s := serve(t, grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		var order message
		if err := stream.RecvMsg(&order); err != nil {
			return err
		}
		reply, err := answer(stream.Context(), order.Name, func() { stream.SendHeader(metadata.Pairs("a", "b")) })
		if err != nil {
			return err
		}
		return stream.SendMsg(reply)
	})))
	conn, err := grpc.NewClient(s.Listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return s, func(ctx context.Context, method, order string) error {
		return conn.Invoke(ctx, method, &message{Name: order}, new(message))
	}
}

func connectUnary(t *testing.T, options ...connect.ClientOption) (*server, caller) {
	s := serve(t, connect.NewUnaryHandlerSimple(method, func(ctx context.Context, order *message) (*message, error) {
		return answer(ctx, order.Name, func() {})
	}))
	return s, func(ctx context.Context, method, order string) error {
		client := connect.NewClient[message, message](s.client, s.URL+method, options...)
		_, err := client.CallUnary(ctx, connect.NewRequest(&message{Name: order}))
		return err
	}
}

func connectStream(t *testing.T) (*server, caller) {
	s := serve(t, connect.NewServerStreamHandlerSimple(method,
		func(ctx context.Context, order *message, stream *connect.ServerStream[message]) error {
			reply, err := answer(ctx, order.Name, func() { stream.Send(nil) })
			if err != nil {
				return err
			}
			return stream.Send(reply)
		}))
	return s, func(ctx context.Context, method, order string) error {
		client := connect.NewClient[message, message](s.client, s.URL+method)
		stream, err := client.CallServerStream(ctx, connect.NewRequest(&message{Name: order}))
		if err != nil {
			return err
		}
		defer stream.Close()
		for stream.Receive() {
		}
		return stream.Err()
	}
}

// eachLibrary runs test for each library and protocol, on a server that has served method once.
func eachLibrary(t *testing.T, test func(t *testing.T, s *server, call caller)) {
	unary := func(options ...connect.ClientOption) func(*testing.T) (*server, caller) {
		return func(t *testing.T) (*server, caller) { return connectUnary(t, options...) }
	}
	for name, start := range map[string]func(*testing.T) (*server, caller){
		"grpc-go": grpcGo, "connect": unary(), "connect JSON": unary(connect.WithProtoJSON()), "connect stream": connectStream,
		"connect gRPC": unary(connect.WithGRPC()), "connect gRPC-Web": unary(connect.WithGRPCWeb()),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, call := start(t)
			if err := call(t.Context(), method, "hello"); err != nil {
				t.Fatal(err)
			}
			s.counted(t, 1)
			test(t, s, call)
		})
	}
}

func TestEachMethodIsARoute(t *testing.T) {
	check := func(t *testing.T, s *server, call caller, methods ...string) {
		for _, method := range methods {
			call(t.Context(), method, "hello")
			if route, c := s.counted(t, 1); route != "POST "+method || c.Good != 1 {
				t.Errorf("%s: %q, %+v", method, route, c)
			}
		}
	}
	eachLibrary(t, func(t *testing.T, s *server, call caller) {
		check(t, s, call, method, "/shop.v1.OrderService/GetX509", "/opentelemetry.proto.collector.trace.v1.TraceService/Export")
	})
	s, call := grpcGo(t)
	check(t, s, call, "/hasher/sha256", "/hasher/sha512")
}

// Whether the client leaves before the server sets the status is a race, so there are many calls.
func TestTimeoutsFail(t *testing.T) {
	const calls = 50
	eachLibrary(t, func(t *testing.T, s *server, call caller) {
		var wg sync.WaitGroup
		for _, order := range []string{"hang", "hang after the header"} {
			for range calls {
				wg.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
					defer cancel()
					call(ctx, method, order)
				})
			}
		}
		wg.Wait()
		if _, c := s.counted(t, 2*calls); c.Good > 0 || c.Failed != 2*calls {
			t.Errorf("%+v", c)
		}
	})
}

// An error is either a failure, or lacks a trait of the usual response. So does an empty message.
func TestBrokenMethodIsVisible(t *testing.T) {
	eachLibrary(t, func(t *testing.T, s *server, call caller) {
		call(t.Context(), method, "usual")
		_, usual := s.counted(t, 1)
		for _, order := range []string{"hello", "", "fail"} {
			call(t.Context(), method, order)
			_, c := s.counted(t, 1)
			if works := c.Failed == 0 && slices.Equal(c.Outline.Traits, usual.Outline.Traits); works != (order == "hello") {
				t.Errorf("%q: %+v, %+v", order, c, c.Outline)
			}
		}
	})
}
