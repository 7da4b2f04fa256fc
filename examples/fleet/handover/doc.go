// Package handover has only tests. They upgrade a server with sessions and jobs by hand-over, standalone and in a
// fleet, and are in this module because it has a database driver.
package handover
