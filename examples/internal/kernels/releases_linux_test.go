package kernels

import (
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/apptest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

const (
	oldVersion = "1.0.0"
	newVersion = "1.1.0"

	standaloneProduct = "app"
	clusterProduct    = "raftapp"
)

// releases is a directory that has for each product the public key, both binaries and the archive of the new one. The
// host builds and signs them, which would take a guest minutes.
type releases string

const guestReleases releases = "/releases"

func (r releases) key(product string) string     { return filepath.Join(string(r), product+".pub") }
func (r releases) archive(product string) string { return filepath.Join(string(r), product+".zip") }

func (r releases) binary(product, version string) string {
	return filepath.Join(string(r), product+"-"+version)
}

// goEnv returns the go command's environment for a binary that runs in a guest, which has no C library.
func goEnv(arch string) []string { return []string{"GOARCH=" + arch, "CGO_ENABLED=0"} }

func buildReleases(t *testing.T, dir, arch string) releases {
	t.Helper()
	r := releases(dir)
	cluster := &servertest.Builds{Product: clusterProduct, Package: "../raftapp"}
	for _, builds := range []*servertest.Builds{apptest.NewBuilds(), cluster} {
		defer builds.Remove()
		builds.Env = goEnv(arch)
		builds.Arch = arch

		for _, version := range []string{oldVersion, newVersion} {
			servertest.CopyFile(t, r.binary(builds.Product, version), builds.Binary(t, version))
		}
		servertest.CopyFile(t, r.archive(builds.Product), builds.Archive(t, newVersion))
		servertest.CopyFile(t, r.key(builds.Product), builds.KeyFile(t))
	}
	return r
}
