// Package service is the shared implementation of packages httpserver and daemon. It sets up the engine, the sockets,
// the data copies and the operator's commands in one upgrade directory, and runs them with the application's servers.
//
//	config.go                   the settings, and the defaults for a standalone server
//	load_keys.go                reading the trusted keys
//	open_upgrade_directory.go   opening archives and the record, or serving without them
//	service.go                  the state of the process
//	probe_command_or_server.go  the first line of main
//	boot.go                     Boot, and preparing the data
//	settings_after_boot.go      settings that change after Boot
//	probe_settings.go           the settings that a probe reports
//	commands_during_catchup.go  updating a fleet member before the application starts
//	serve_and_shut_down.go      serving and shutdown
//	restart_in_progress.go      tracking whether a restart is in progress
//	serve_peers.go              the peer port, and the client for other members' ports
//	health_endpoint.go          the health route for a load balancer
//	refuse_outdated.go          refusing requests on an outdated binary
//	check_next_start.go         checking that the next start could read its files
//	command_socket.go           the socket for the operator's commands
//	command_finds_server.go     the commands, and how they find the socket
//
// # When an application server returns
//
// If one of the application's servers returns, [Service.Run] normally returns too. Once a restart has called Drain, it
// does not: the application may shut its servers down as part of the restart, and returning from main would exit before
// the exec. Run then returns only if the restart is aborted, because nothing would serve clients any more.
package service
