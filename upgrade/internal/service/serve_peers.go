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

	"github.com/leaderlast/leaderlast/internal/certfile"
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

	if err := s.servePeers(c, u, addr, config); err != nil {
		return c.errorf("ServePeers on %q: %w", addr, err)
	}
	return nil
}

// servePeers implements ServePeers. The caller holds s.mu.
func (s *Service) servePeers(c *Config, u *upgrade.Config, addr string, given *tls.Config) error {
	config, err := mtls.Config(given)
	if err != nil {
		return err
	}
	if err := validatePeerTLS(config); err != nil {
		return err
	}

	switch {
	case addr == "":
		return fmt.Errorf("no address: pass the host and port at which members reach this one: %w", fs.ErrInvalid)
	case s.starting:
		return errors.New("the server has already started: call ServePeers before that")
	case s.peerServer != nil || u.PeerClient != nil:
		return errors.New("call it only once, and leave Upgrade.PeerClient nil")
	case c.Fleet != nil && c.Fleet() != nil:
		return errors.New("members of a Fleet communicate through their database: remove this call")
	}

	config.NextProtos = nil // the application may have set those of another protocol
	source := certfile.SourceOf(given.Clone())
	if err := s.listenPeers(c, addr, config, source); err != nil {
		return err
	}
	u.PeerClient = peerClient(config, source)
	c.Started.UseCertificates(source)
	return nil
}

// peerRenewal returns the certfile.Rule for the port at addr. Other members ask for serverName, unless that is empty.
func peerRenewal(addr, serverName string) certfile.Rule {
	const hasPeers = true
	boundHost, _, _ := net.SplitHostPort(addr)

	return func(inUse, next *certfile.Set) error {
		// Members may dial another host than the port is bound to, and the certificate in use then lacks the latter.
		host := serverName
		if host == "" && inUse.Chain[0].VerifyHostname(boundHost) == nil {
			host = boundHost
		}
		if err := mtls.VerifyRenewal(inUse, next, host, hasPeers); err != nil || host != "" {
			return err
		}
		return certfile.KeepsAHost(inUse, next)
	}
}

// validatePeerTLS returns an error if config cannot authenticate members, because of a common mistake.
func validatePeerTLS(config *tls.Config) error {
	if config.InsecureSkipVerify {
		return mtls.Invalidf("InsecureSkipVerify lets anybody pose as a member: remove it, " +
			"and set ServerName if the certificates share a name")
	}
	if config.RootCAs.Equal(x509.NewCertPool()) {
		return mtls.Invalidf("RootCAs is empty: check the result of AppendCertsFromPEM")
	}
	if slices.ContainsFunc(config.Certificates, func(c tls.Certificate) bool { return c.PrivateKey == nil }) {
		return mtls.Invalidf("a certificate has no private key: check the error of LoadX509KeyPair")
	}
	return nil
}

// listenPeers opens the TLS port for other members on addr, and serves it in the background.
func (s *Service) listenPeers(c *Config, addr string, config *tls.Config, source *certfile.Source) error {
	listener, err := c.Sockets.ListenPeers(context.Background(), "tcp", addr)
	if err != nil {
		return err
	}
	log := cutoff.Log(c.Upgrade.Logger)
	mtls.WarnIfUntrusted(config, log.Warn)

	server := &http.Server{
		Handler:           traffic.Internal{Handler: s.Peers()},
		ReadHeaderTimeout: peerTimeout,
		IdleTimeout:       peerTimeout,
		// The server's errors go to the debug log, because failed handshakes are routine: every certificate check
		// causes one. A member whose certificate is rejected reports that itself.
		ErrorLog: hclog.New(&hclog.LoggerOptions{Output: debugLog{log}, DisableTime: true}).StandardLogger(nil),
	}
	if err := c.Sockets.Attach(server); err != nil {
		return errors.Join(err, listener.Close())
	}
	s.peerServer = server
	s.peerListener = listener

	serving, stopWatching := context.WithCancel(context.Background())
	source.Watch(serving, peerRenewal(addr, config.ServerName), log)
	go func() {
		defer stopWatching()
		err := server.Serve(mtls.NewListener(listener, config, source))
		if !isCleanShutdown(err) && !errors.Is(err, net.ErrClosed) {
			log.Error("other members can no longer reach this one; restart it", "address", addr, "error", err)
		}
	}()
	return nil
}

// answerWhileDrained wraps the hooks of u so that the peer port keeps accepting between the end of a drain and the stop
// or restart. Other members probe this one several times in that period, and clients would have to wait for each probe
// to time out.
func (s *Service) answerWhileDrained(u *upgrade.Config) {
	listener, ok := s.peerListener.(pausable)
	if !ok {
		return
	}

	// pendingPause holds a function that pauses the port. It is set only while the port accepts after a drain.
	var pendingPause atomic.Pointer[func()]
	pauseIfAccepting := func() {
		if pause := pendingPause.Swap(nil); pause != nil {
			(*pause)()
		}
	}

	// The drain pauses the port. Accept again as soon as the drain is complete.
	drain := u.Drain
	u.Drain = func(ctx context.Context) (func(), error) {
		undoDrain, err := drain(ctx)
		if err != nil {
			return undoDrain, err
		}
		pause := listener.AcceptMeanwhile()
		pendingPause.Store(&pause)

		undo := func() {
			pendingPause.Store(nil) // the server carries on, so the port must not be paused again

			// A failed restart may have paused the port already. undoDrain does not know that, so resume the port here.
			listener.AcceptMeanwhile()
			if undoDrain != nil {
				undoDrain()
			}
		}
		return undo, nil
	}

	callBeforeStopOrRestart(u, pauseIfAccepting)
}

// callBeforeStopOrRestart wraps the Stop and Restart hooks of u, so that each first calls before.
func callBeforeStopOrRestart(u *upgrade.Config, before func()) {
	if stop := u.Stop; stop != nil {
		u.Stop = func(ctx context.Context) error {
			before()
			return stop(ctx)
		}
	}
	restart := u.Restart.Restart
	u.Restart.Restart = func(ctx context.Context, path string) error {
		before()
		return restart(ctx, path)
	}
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
func peerClient(config *tls.Config, source *certfile.Source) *http.Client {
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: peerTimeout}, Config: source.Apply(config)}
		return dialer.DialContext(ctx, network, addr)
	}

	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			Proxy: func(r *http.Request) (*url.URL, error) {
				if r.URL.Scheme != "https" {
					return nil, fmt.Errorf("members use TLS: begin Member.Addr with https://: %w", fs.ErrInvalid)
				}
				return nil, nil
			},
			DialTLSContext:  dial,
			TLSClientConfig: config.Clone(), // only tells the check of certificates the ServerName
			// Members are queried while they drain. A new connection then waits for the next binary, whereas a request
			// on an idle one would be cut, and reported as lost work.
			DisableKeepAlives: true,
		},
	}
}
