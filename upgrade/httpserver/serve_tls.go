package httpserver

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"

	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/cutoff"
)

// useCertificate gives srv the certificate in the files, and follows their renewal until ctx is done. Without file
// names, the certificate is that of srv.TLSConfig.
func (s *Server) useCertificate(ctx context.Context, srv *http.Server, certFile, keyFile string) error {
	loaded := srv.TLSConfig
	if certFile != "" || keyFile != "" {
		set, err := certfile.Files{Cert: certFile, Key: keyFile}.Load()
		if err != nil {
			return fmt.Errorf("httpserver: %w", err)
		}
		loaded = set.Config()
	}
	if loaded == nil {
		return nil // net/http reports the lack of a certificate
	}

	source := certfile.SourceOf(loaded.Clone())
	s.Started.UseCertificates(source)
	if source.HasFiles() {
		source.Watch(ctx, certfile.ForClients, cutoff.Log(s.Upgrade.Logger))
		srv.TLSConfig = withCertificateOf(source, srv.TLSConfig)
	}
	return nil
}

// withCertificateOf returns a copy of app, which may be nil, that presents the certificate that source uses at the time.
func withCertificateOf(source *certfile.Source, app *tls.Config) *tls.Config {
	config := &tls.Config{}
	if app != nil {
		config = app.Clone()
	}

	// As in crypto/tls, the application's GetCertificate comes first if the client names a server.
	byName := config.GetCertificate
	config.Certificates = nil
	config.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if byName != nil && hello.ServerName != "" {
			if pair, err := byName(hello); pair != nil || err != nil {
				return pair, err
			}
		}
		return source.Pair(), nil
	}
	return config
}
