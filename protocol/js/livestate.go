package js

// LiveState returns the module of LiveState and preload as a single file.
func LiveState() []byte {
	return concatenate("bytes.js", "json.js", "wire.js", "live-options.js", "live-state.js")
}

// LiveStream returns the module of LiveStream as a single file.
func LiveStream() []byte {
	return concatenate("bytes.js", "json.js", "wire.js", "live-options.js", "filter.js", "transcript.js", "live-stream.js")
}
