package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	etcderrors "go.etcd.io/etcd/server/v3/etcdserver/errors"
)

const (
	dataPrefix     = "data/" // prefix of the clients' keys in etcd
	maxValue       = 1 << 20
	requestTimeout = 20 * time.Second
)

type options struct {
	id, dir, members, releaseKey, logLevel     string
	httpAddr, upgradeAddr, etcdAddr, adminAddr string
	join                                       bool
	tls                                        transport.TLSInfo
	minHealthy, election                       time.Duration
}

func parseFlags(args []string) (o options, err error) {
	f := flag.NewFlagSet("etcdkv [demo | upgrade]", flag.ExitOnError)
	f.StringVar(&o.id, "id", "m1", "name of this member")
	f.StringVar(&o.dir, "dir", "data", "data directory")
	f.StringVar(&o.members, "members", "m1=127.0.0.1:2380", "all members and their etcd peer addresses: ID=IP:PORT,...")
	f.BoolVar(&o.join, "join", false, "join a running cluster, after etcdctl member add")
	f.StringVar(&o.httpAddr, "http", "127.0.0.1:8081", "address for clients")
	f.StringVar(&o.upgradeAddr, "upgrade-addr", "127.0.0.1:7081", "address for other members' upgrade requests")
	f.StringVar(&o.adminAddr, "admin-addr", "", "address for etcdctl, with mutual TLS; none if empty")
	f.StringVar(&o.tls.TrustedCAFile, "ca", "ca.pem", "CA certificate file")
	f.StringVar(&o.tls.CertFile, "cert", "member.pem", "certificate file of this member")
	f.StringVar(&o.tls.KeyFile, "key", "member.key", "private key file of this member")
	f.StringVar(&o.releaseKey, "release-key", "release.pub", "public key file for releases")
	f.DurationVar(&o.minHealthy, "min-healthy", 0, "how long a new binary must be healthy; the library's default if 0")
	f.DurationVar(&o.election, "election-timeout", time.Second, "etcd's election timeout")
	f.StringVar(&o.logLevel, "log-level", "warn", "etcd's log level")
	f.Parse(args)
	if f.NArg() > 0 {
		return o, fmt.Errorf("unknown command %q: use demo, upgrade, or only flags", f.Arg(0))
	}
	for member := range strings.SplitSeq(o.members, ",") {
		id, addr, _ := strings.Cut(member, "=")
		if _, _, err := net.SplitHostPort(addr); err != nil || id == "" {
			return o, fmt.Errorf("-members: write %q as ID=IP:PORT", member)
		}
		if id == o.id {
			o.etcdAddr = addr
		}
	}
	if o.etcdAddr == "" {
		return o, fmt.Errorf("-members lacks %q: add it, or change -id", o.id)
	}
	o.tls.ClientCertAuth = true
	return o, nil
}

// verifyCertificate loads the TLS files as the next start will, and verifies this member's certificate against the CA.
func (o options) verifyCertificate() error {
	config, err := o.tls.ClientConfig()
	own, err2 := tls.LoadX509KeyPair(o.tls.CertFile, o.tls.KeyFile)
	chain, err3 := os.ReadFile(o.tls.CertFile)
	if err := errors.Join(err, err2, err3); err != nil {
		return err
	}
	opts := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
	opts.Intermediates.AppendCertsFromPEM(chain)
	opts.DNSName, _, _ = net.SplitHostPort(o.etcdAddr)
	_, asServer := own.Leaf.Verify(opts)
	opts.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	_, asClient := own.Leaf.Verify(opts)
	return cmp.Or(asServer, asClient)
}

// startEtcd starts the embedded etcd server. It does not wait for a quorum.
func startEtcd(o options) (*embed.Etcd, error) {
	https := func(addr string) []url.URL { return []url.URL{{Scheme: "https", Host: addr}} }
	c := embed.NewConfig()
	c.Name = o.id
	c.Dir = filepath.Join(o.dir, "etcd")
	c.LogLevel = o.logLevel
	c.InitialCluster = strings.ReplaceAll(o.members, "=", "=https://")
	c.ListenPeerUrls, c.AdvertisePeerUrls, c.PeerTLSInfo = https(o.etcdAddr), https(o.etcdAddr), o.tls
	c.ListenClientUrls, c.AdvertiseClientUrls = nil, https(o.upgradeAddr) // etcd publishes that to all members
	c.ElectionMs = uint(o.election.Milliseconds())
	c.AutoCompactionRetention = "1h"
	if o.adminAddr != "" {
		c.ListenClientUrls = https(o.adminAddr)
		c.ClientTLSInfo = o.tls
	}
	if o.join {
		c.ClusterState = embed.ClusterStateFlagExisting
	}
	return embed.StartEtcd(c)
}

// routes serves PUT /KEY and GET /KEY, and GET / for all values as JSON. Every member reads its own replica.
func routes(s *etcdserver.EtcdServer) http.Handler {
	mux := http.NewServeMux()
	handle := func(pattern string, h func(context.Context, http.ResponseWriter, *http.Request) error) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
			defer cancel()
			if err := h(ctx, w, r); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
			}
		})
	}
	handle("PUT /{key}", func(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
		value, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxValue))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return nil
		}
		put := &pb.PutRequest{Key: []byte(dataPrefix + r.PathValue("key")), Value: value}
		for { // HTTP allows repeating a PUT whose outcome is unknown
			if _, err := propose(ctx, s, s.Put, put); !errors.Is(err, etcderrors.ErrLeaderChanged) {
				return err
			}
		}
	})
	handle("GET /{key}", func(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
		got, err := read(ctx, s, &pb.RangeRequest{Key: []byte(dataPrefix + r.PathValue("key"))})
		switch {
		case err != nil:
		case len(got.Kvs) == 0:
			http.NotFound(w, r)
		default:
			w.Header().Set("Content-Type", "application/octet-stream")
			w.Write(got.Kvs[0].Value)
		}
		return err
	})
	handle("GET /{$}", func(ctx context.Context, w http.ResponseWriter, _ *http.Request) error {
		got, err := read(ctx, s, withPrefix(dataPrefix))
		if err != nil {
			return err
		}
		all := map[string]string{}
		for _, kv := range got.Kvs {
			all[string(kv.Key[len(dataPrefix):])] = string(kv.Value)
		}
		return json.NewEncoder(w).Encode(all)
	})
	return mux
}

func withPrefix(prefix string) *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))}
}
