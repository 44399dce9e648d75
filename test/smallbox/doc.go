// Package smallbox tests that a home fits into a small container. It is a part of "make acceptance": see
// scripts/acceptance-smallbox.sh.
package smallbox
