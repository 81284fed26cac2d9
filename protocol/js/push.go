package js

import _ "embed" // for the service worker

//go:embed push-worker.js
var pushWorker string

// Push returns the Web Push module as a single file. It imports PushdError from
// the pushd.js beside it, so that its errors are instances of the client's class.
func Push() []byte {
	const clientImport = "import { PushdError } from \"./pushd.js\";\n"
	return append([]byte(clientImport), concatenate("push.js")...)
}

// PushWorker returns the service worker that shows Web Push messages as notifications.
func PushWorker() []byte { return []byte(pushWorker) }
