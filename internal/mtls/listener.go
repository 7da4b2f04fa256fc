package mtls

import (
	"crypto/tls"
	"net"

	"github.com/leaderlast/leaderlast/internal/certfile"
)

// NewListener is like tls.NewListener, but each connection gets the certificate and CAs that source then uses. config
// is the result of [Config] for the configuration of source.
func NewListener(inner net.Listener, config *tls.Config, source *certfile.Source) net.Listener {
	return &listener{Listener: inner, config: config, source: source}
}

type listener struct {
	net.Listener
	config *tls.Config
	source *certfile.Source
}

func (l *listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tls.Server(conn, l.source.Apply(l.config)), nil
}
