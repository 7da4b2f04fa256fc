package upgrade

import "github.com/leaderlast/leaderlast/internal/certfile"

// UseCertificates adds source to the certificates that the engine checks before a restart, and reports. It is exported
// only for packages httpserver and daemon.
func (s *Started) UseCertificates(source *certfile.Source) { s.ensureGuard().Certificates.Add(source) }

// useClusterCertificates adds the certificates of the cluster backend to those of the server, if it knows them.
func (c *Config) useClusterCertificates() {
	if holder, knows := c.Cluster.(certfile.Holder); knows {
		c.Started.UseCertificates(holder.CertificateSource())
	}
}
