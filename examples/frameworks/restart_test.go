package frameworks

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// openStream serves gRPC through net/http on sockets, and opens an endless stream. It returns the result of each read.
func openStream(t *testing.T, sockets *restart.Sockets, options ...grpc.ServerOption) (received <-chan error) {
	endless := grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		for stream.SendMsg(&message{Name: "news"}) == nil {
			time.Sleep(50 * time.Millisecond)
		}
		return nil
	})
	srv := &http.Server{Handler: grpc.NewServer(append(options, endless)...), Protocols: new(http.Protocols)}
	srv.Protocols.SetUnencryptedHTTP2(true)
	l, err := sockets.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err := errors.Join(err, sockets.Attach(srv)); err != nil {
		t.Fatal(err)
	}
	go srv.Serve(l)
	t.Cleanup(func() { srv.Close() })

	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, method)
	if err != nil {
		t.Fatal(err)
	}

	results := make(chan error)
	go func() {
		for t.Context().Err() == nil {
			select {
			case results <- stream.RecvMsg(new(message)):
			case <-t.Context().Done():
			}
		}
	}()
	return results
}

func TestStreamsAtARestart(t *testing.T) {
	for name, endsAtDraining := range map[string]bool{"ends at Draining": true, "continues": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sockets, err := restart.New(restart.Config{DrainBound: time.Hour})
			if err != nil {
				t.Fatal(err)
			}
			control := sockets.Exec().Control
			control.DeclarePlainDrain()

			var options []grpc.ServerOption
			if endsAtDraining {
				options = append(options, grpc.StreamInterceptor(endAtDraining(sockets)))
			}
			received := openStream(t, sockets, options...)
			for range 30 { // the stream then counts as long
				if err := <-received; err != nil {
					t.Fatal(err)
				}
			}

			patience := socketcontrol.Patience{Began: time.Now(), Waits: true}
			awaited, _ := control.SlowRequests(patience)
			if strings.Contains(awaited, "a long request is in progress") == endsAtDraining {
				t.Fatalf("the restart waits because %q", awaited)
			}
			_, err = sockets.Drain(socketcontrol.WithPatience(t.Context(), patience))
			if (err == nil) != endsAtDraining {
				t.Errorf("the drain ends with %v", err)
			}
		})
	}
}
