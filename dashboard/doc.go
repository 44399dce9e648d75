// Package dashboard is the broker's web UI. It shows what the broker is doing and why a message did not
// arrive. Its Handler serves the UI at / and the manual at /docs/, and forwards all other requests to the
// management API of package rest.
//
// The UI gets all its data from that API. This package only adds cookie-based login for browsers. The files
// in static/ are ES modules that browsers run directly, so there is no build step.
package dashboard
