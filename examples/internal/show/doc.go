// Package show is the driver of the demos. An example supplies only its [Story]. The driver provides the command, the
// directory, the builds, the processes, the load and the report, and stops everything on Ctrl-C.
package show
