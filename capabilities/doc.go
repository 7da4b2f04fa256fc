// Package capabilities copies Linux file capabilities from one file to another, so that a binary that may bind port 80
// without being root can still do so after an upgrade:
//
//	err := capabilities.File{}.Copy(ctx, "/opt/app/app.new", "/opt/app/app")
//
// [File] needs root, CAP_SETFCAP, or the sudoers line that [File.Rule] returns. To copy capabilities in another way,
// implement [Copier] and test it with package capabilitiestest.
package capabilities
