// Package config reads a node's settings, and the files of Pusher apps and webhook sources that they name.
//
// One list of settings yields the flags, the environment variables, the keys of the configuration file and the
// reference. [Read] applies the file, then the environment, then the flags. An invalid value is an error; a doubtful
// one is listed in [Node.Problems], which fail [Node.Validate]. [ReloadAtHangup] applies changes to a running node, and
// [ApplyMemoryLimit] follows the memory of its container.
//
// A [Node] is not safe for concurrent use.
package config
