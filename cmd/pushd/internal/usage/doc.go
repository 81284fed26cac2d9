// Package usage describes flags, and mistakes in a command line or a configuration.
package usage
