// Package notes takes a server with an SQLite database through upgrades, migrations and failures. That is the server of
// package testapp, with the setting NOTES.
package notes
