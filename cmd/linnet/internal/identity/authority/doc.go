// Package authority signs certificates, both for the commands that work on a CA's directory and for the broker's own CA.
package authority
