// Package disks provides ext4 file systems on loop devices: [Slow] has the limits of a cloud volume, and [Metered]
// counts the bytes that reach it. Both need root.
package disks
