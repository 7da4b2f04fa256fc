// Package frameworks has recipes that report the requests of real routers and RPC libraries to canary analysis, and
// their tests. It is a module of its own, so that applications do not depend on those libraries.
package frameworks
