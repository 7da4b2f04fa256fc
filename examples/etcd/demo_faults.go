package main

import (
	"bytes"
	"context"
	"net/http"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/lease"
)

// fault makes this a bad release: go build -ldflags '-X main.fault=LEADING'
var fault string

const (
	faultLeading = "LEADING" // fails every request while it leads
	faultApply   = "APPLY"   // converts the values in its own replica at the start, bypassing the log
)

// withDemoFault injects the fault that this binary was linked with. Without a fault it returns next unchanged.
func withDemoFault(s *etcdserver.EtcdServer, next http.Handler) http.Handler {
	switch fault {
	case faultLeading:
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if s.Leader() == s.MemberID() {
				http.Error(w, "this release cannot lead", http.StatusInternalServerError)
				return
			}
			next.ServeHTTP(w, r)
		})
	case faultApply:
		<-s.ReadyNotify()
		all, err := read(context.Background(), s, withPrefix(dataPrefix))
		must(err)
		for _, kv := range all.Kvs {
			s.KV().Put(kv.Key, append(bytes.ToUpper(kv.Value), '!'), lease.NoLease)
		}
	}
	return next
}
