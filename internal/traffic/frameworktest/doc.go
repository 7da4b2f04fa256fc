// Package frameworktest tests package traffic with real routers and RPC libraries. It is a module of its own, so that
// applications do not depend on them.
package frameworktest
