// Package disks gives real nodes small and nearly full disks, on Linux.
package disks
