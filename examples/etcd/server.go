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

	o.etcdAddr, err = addressOf(o.id, o.members)
	if err != nil {
		return o, err
	}
	o.tls.ClientCertAuth = true
	return o, nil
}

// addressOf validates the value of -members, and returns the address of the member self in it.
func addressOf(self, members string) (string, error) {
	var own string
	for member := range strings.SplitSeq(members, ",") {
		id, addr, _ := strings.Cut(member, "=")
		if _, _, err := net.SplitHostPort(addr); err != nil || id == "" {
			return "", fmt.Errorf("-members: write %q as ID=IP:PORT", member)
		}
		if id == self {
			own = addr
		}
	}

	if own == "" {
		return "", fmt.Errorf("-members lacks %q: add it, or change -id", self)
	}
	return own, nil
}

// verifyCertificate loads the TLS files as the next start will, and verifies this member's certificate against the CA.
func (o options) verifyCertificate() error {
	config, configErr := o.tls.ClientConfig()
	own, keyErr := tls.LoadX509KeyPair(o.tls.CertFile, o.tls.KeyFile)
	chain, chainErr := os.ReadFile(o.tls.CertFile)
	if err := errors.Join(configErr, keyErr, chainErr); err != nil {
		return err
	}

	opts := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
	opts.Intermediates.AppendCertsFromPEM(chain)
	opts.DNSName, _, _ = net.SplitHostPort(o.etcdAddr)

	// A member both accepts and opens connections. The default usage is that of a server.
	_, serverErr := own.Leaf.Verify(opts)
	opts.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	_, clientErr := own.Leaf.Verify(opts)
	return cmp.Or(serverErr, clientErr)
}

// startEtcd starts the embedded etcd server. It does not wait for a quorum.
func startEtcd(o options) (*embed.Etcd, error) {
	https := func(addr string) []url.URL { return []url.URL{{Scheme: "https", Host: addr}} }

	config := embed.NewConfig()
	config.Name = o.id
	config.Dir = filepath.Join(o.dir, "etcd")
	config.LogLevel = o.logLevel
	config.ElectionMs = uint(o.election.Milliseconds())
	config.AutoCompactionRetention = "1h"

	config.InitialCluster = strings.ReplaceAll(o.members, "=", "=https://")
	config.ListenPeerUrls = https(o.etcdAddr)
	config.AdvertisePeerUrls = https(o.etcdAddr)
	config.PeerTLSInfo = o.tls
	if o.join {
		config.ClusterState = embed.ClusterStateFlagExisting
	}

	// etcd publishes this URL to all members, which thus learn where to send upgrade requests.
	config.AdvertiseClientUrls = https(o.upgradeAddr)
	config.ListenClientUrls = nil
	if o.adminAddr != "" {
		config.ListenClientUrls = https(o.adminAddr)
		config.ClientTLSInfo = o.tls
	}
	return embed.StartEtcd(config)
}

// routes serves PUT /KEY and GET /KEY, and GET / for all values as JSON. Every member reads its own replica.
func routes(s *etcdserver.EtcdServer) http.Handler {
	api := keysAPI{etcd: s}
	mux := http.NewServeMux()
	mux.Handle("PUT /{key}", handlerFunc(api.put))
	mux.Handle("GET /{key}", handlerFunc(api.get))
	mux.Handle("GET /{$}", handlerFunc(api.list))
	return mux
}

// A handlerFunc serves a request within requestTimeout. If it returns an error, the client gets a 503.
type handlerFunc func(context.Context, http.ResponseWriter, *http.Request) error

func (h handlerFunc) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	if err := h(ctx, w, r); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// A keysAPI serves the clients' keys.
type keysAPI struct{ etcd *etcdserver.EtcdServer }

func (a keysAPI) put(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	value, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxValue))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return nil
	}

	// After a change of leader, the outcome is unknown. HTTP allows repeating such a PUT.
	request := &pb.PutRequest{Key: []byte(dataPrefix + r.PathValue("key")), Value: value}
	for {
		_, err := propose(ctx, a.etcd, a.etcd.Put, request)
		if !errors.Is(err, etcderrors.ErrLeaderChanged) {
			return err
		}
	}
}

func (a keysAPI) get(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	got, err := read(ctx, a.etcd, &pb.RangeRequest{Key: []byte(dataPrefix + r.PathValue("key"))})
	if err != nil {
		return err
	}
	if len(got.Kvs) == 0 {
		http.NotFound(w, r)
		return nil
	}

	w.Header().Set("Content-Type", "application/octet-stream")
	w.Write(got.Kvs[0].Value)
	return nil
}

func (a keysAPI) list(ctx context.Context, w http.ResponseWriter, _ *http.Request) error {
	got, err := read(ctx, a.etcd, withPrefix(dataPrefix))
	if err != nil {
		return err
	}

	values := map[string]string{}
	for _, kv := range got.Kvs {
		key := string(kv.Key[len(dataPrefix):])
		values[key] = string(kv.Value)
	}
	return json.NewEncoder(w).Encode(values)
}

// withPrefix returns the request for all keys that begin with prefix.
func withPrefix(prefix string) *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix))}
}
