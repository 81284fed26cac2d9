// Package browser drives a headless Chromium through its DevTools port. The tests of a suite share one process.
package browser
