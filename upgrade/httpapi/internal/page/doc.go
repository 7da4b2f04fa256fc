// Package page is the status page for browsers: one document that holds no data, and asks the HTTP API for all that it
// shows.
//
// There is no build step. [Document] puts page.css and the scripts into page.html, in this order:
//
//	dom.js        helpers to build elements, and to format times and lists
//	situation.js  presents what package situation has decided, and judges lost contact
//	steps.js      turns the suggested steps into actions, with exactly their options
//	members.js    the timeline and the grid
//	cards.js      the release, the history and the transcript
//	canary.js     the evidence of canary analysis
//	dialog.js     the confirmation dialog, with the options that a refusal suggests
//	actions.js    what each verb asks, and which request it sends
//	buttons.js    the bar of buttons
//	upload.js     the upload
//	login.js      logging in, and keeping the login over a reload
//	follow.js     polling the status, with failover to other members
//
// Server data is inserted only through textContent, since versions, names and reasons are user input. The policy
// of the page enforces that with Trusted Types.
package page
