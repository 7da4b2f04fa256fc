// Package traffic counts the requests of a server by route, and reads the resource usage of the process. Package
// restart feeds a Meter, and the canary analysis of the engine reads it once a second.
//
// Only a successful request creates a route, so unknown paths cannot fill the table. Until then a request counts as
// Other. The route is the router's pattern, or else the path with its IDs replaced. The reader finds further variables,
// and passes them to Merge. Watch counts the same requests a second time, by the routes of another process.
//
//	meter.go        the Meter; start here
//	pending.go      a request from its beginning to its result, and how it creates a route
//	route.go        the counters of one route
//	table.go        finding the route of a path
//	names.go        the names of routes
//	http.go         an HTTP request, with the wrappers of writer.go and body.go
//	response.go     the result of an HTTP request
//	rpc.go          the names, deadlines and statuses of RPCs
//	inspection.go   sampling one response per route and second
//	outline.go      what is kept of that response, and the scanner for JSON
//	healthcheck.go  requests that are not traffic
//	usage.go        resource usage
package traffic
