// Package traffic counts the requests of a server by route, and reads the resource usage of the process. Package restart
// feeds a Meter, and the canary analysis of the engine reads it once a second.
package traffic
