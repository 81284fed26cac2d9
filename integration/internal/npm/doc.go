// Package npm creates projects that have the JavaScript client and its development dependencies installed.
package npm
