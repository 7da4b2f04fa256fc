// Package traffic counts the requests of a server by route, and reads the resource usage of the process. Package
// restart feeds a Meter, and the canary analysis of the engine reads it once a second.
//
// Only a good result creates a route, so unknown paths cannot fill the table. Until then a request counts as Other.
//
// meter.go has the table and its counters, and route.go names routes and recognizes health checks. http.go follows an
// HTTP request, with the wrappers of writer.go and body.go. usage.go reads the resource usage.
package traffic
