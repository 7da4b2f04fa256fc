// Package habits upgrades, crashes and rolls back the server of package testapp with each habit of real servers, such
// as changing its directory or dropping root.
package habits
