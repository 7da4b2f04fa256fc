// Package service is what the packages httpserver and daemon have in common. It wires engine, sockets, data copies and
// the operator's commands around one directory, and runs them with the application's servers.
//
//	config.go    the settings, and what a server that is alone gets where nothing is set
//	files.go     opening keys, archives and record, or serving without them
//	service.go   the first line of main, and Boot
//	run.go       serving, and the end of it
//	restarts.go  whether a restart is under way
//	peers.go     the peer port, and the client for those of other members
//	health.go    the route for a load balancer
//	reread.go    the check that the next start would read what this one has
//	socket.go    the socket of the operator's commands
//	command.go   those commands, and how they find that socket
//
// # When a server of the application returns
//
// Outside a restart that ends [Service.Run]. From Drain on it does not: the application has shut the server down as a
// part of the restart, and a main that returned now would end the process before the exec. Run ends only if that restart
// is called off, since nobody would serve then.
package service
