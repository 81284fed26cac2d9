// Package disks gives real nodes small, nearly full and slow disks, on Linux.
package disks
