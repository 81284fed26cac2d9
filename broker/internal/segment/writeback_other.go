//go:build !linux

package segment

import "os"

func startWriteback(*os.File, int64, int64) {}
