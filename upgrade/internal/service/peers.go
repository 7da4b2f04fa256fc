package service

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/mtls"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade"
)

// peerTimeout limits connecting, the handshake, and the wait for a request.
const peerTimeout = 10 * time.Second

// ServePeers serves other members on addr with mutual TLS until Run returns, and sets u.PeerClient. Boot must have been
// called.
func (s *Service) ServePeers(c *Config, u *upgrade.Config, addr string, config *tls.Config) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	config, err := mtls.Config(config)
	switch {
	case err != nil:
	case config.InsecureSkipVerify:
		err = fmt.Errorf("InsecureSkipVerify lets anybody pose as a member: remove it, "+
			"and set ServerName if the certificates share a name: %w", fs.ErrInvalid)
	case config.RootCAs.Equal(x509.NewCertPool()):
		err = fmt.Errorf("RootCAs is empty: check the result of AppendCertsFromPEM: %w", fs.ErrInvalid)
	case slices.ContainsFunc(config.Certificates, func(c tls.Certificate) bool { return c.PrivateKey == nil }):
		err = fmt.Errorf("a certificate has no private key: check the error of LoadX509KeyPair: %w", fs.ErrInvalid)
	case addr == "":
		err = fmt.Errorf("no address: pass the host and port at which members reach this one: %w", fs.ErrInvalid)
	case s.starting:
		err = errors.New("the server has already started: call ServePeers before that")
	case s.peerServer != nil || u.PeerClient != nil:
		err = errors.New("call it only once, and leave Upgrade.PeerClient nil")
	case c.Fleet != nil && c.Fleet() != nil:
		err = errors.New("members of a Fleet communicate through their database: remove this call")
	default:
		config.NextProtos = nil // the application may have set those of another protocol
		err = s.listenPeers(c, addr, config)
	}
	if err != nil {
		return c.errorf("ServePeers on %q: %w", addr, err)
	}
	u.PeerClient = peerClient(config)
	return nil
}

// listenPeers opens the TLS port for other members on addr, and serves it in the background.
func (s *Service) listenPeers(c *Config, addr string, config *tls.Config) error {
	l, err := c.Sockets.ListenPeers(context.Background(), "tcp", addr)
	if err != nil {
		return err
	}
	log := cutoff.Log(c.Upgrade.Logger)
	mtls.WarnIfUntrusted(config, log.Warn)
	srv := &http.Server{
		Handler: traffic.Internal{Handler: s.Peers()}, ReadHeaderTimeout: peerTimeout, IdleTimeout: peerTimeout,
		// Every certificate check ends in a failed handshake. A member that is rejected reports that itself.
		ErrorLog: hclog.New(&hclog.LoggerOptions{Output: debugLog{log}, DisableTime: true}).StandardLogger(nil),
	}
	if err := c.Sockets.Attach(srv); err != nil {
		return errors.Join(err, l.Close())
	}
	s.peerServer = srv
	s.peerListener = l
	go func() {
		if err := srv.Serve(tls.NewListener(l, config)); !isCleanShutdown(err) && !errors.Is(err, net.ErrClosed) {
			log.Error("other members can no longer reach this one; restart it", "address", addr, "error", err)
		}
	}()
	return nil
}

// answerWhileDrained wraps the hooks of u so that the peer port keeps accepting between the end of a drain and the stop
// or restart. Other members probe this one several times in that period, and clients would have to wait for each probe
// to time out.
func (s *Service) answerWhileDrained(u *upgrade.Config) {
	l, ok := s.peerListener.(pausable)
	if !ok {
		return
	}
	var end atomic.Pointer[func()]
	pause := func() {
		if f := end.Swap(nil); f != nil {
			(*f)()
		}
	}
	drain := u.Drain
	stop := u.Stop
	start := u.Restart.Restart
	u.Drain = func(ctx context.Context) (func(), error) {
		undo, err := drain(ctx)
		if err != nil {
			return undo, err
		}
		f := l.AcceptMeanwhile()
		end.Store(&f)
		return func() {
			end.Store(nil)
			l.AcceptMeanwhile() // after a failed restart; the application's own undo does not know this port
			if undo != nil {
				undo()
			}
		}, nil
	}
	if stop != nil {
		u.Stop = func(ctx context.Context) error { pause(); return stop(ctx) }
	}
	u.Restart.Restart = func(ctx context.Context, path string) error { pause(); return start(ctx, path) }
}

// debugLog logs each write at the debug level.
type debugLog struct{ cutoff.Logger }

func (l debugLog) Write(line []byte) (int, error) {
	l.Debug("peer port", "message", strings.TrimSpace(string(line)))
	return len(line), nil
}

// Starting records that the server has begun to start, after which it is too late to open a port for other members with
// ServePeers. Run calls it too.
func (s *Service) Starting() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.starting = true
}

// peerClient returns a client that connects directly, only with TLS, and follows no redirect.
func peerClient(config *tls.Config) *http.Client {
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy: func(r *http.Request) (*url.URL, error) {
				if r.URL.Scheme != "https" {
					return nil, fmt.Errorf("members use TLS: begin Member.Addr with https://: %w", fs.ErrInvalid)
				}
				return nil, nil
			},
			DialContext:     (&net.Dialer{Timeout: peerTimeout}).DialContext,
			TLSClientConfig: config.Clone(), TLSHandshakeTimeout: peerTimeout,
			// Members are queried while they drain. A new connection then waits for the next binary, whereas a request
			// on an idle one would be cut, and reported as lost work.
			DisableKeepAlives: true,
		},
	}
}
