// Package pushservice is a Web Push service on loopback for tests, together with the browsers that subscribe to it.
//
// It checks each request as RFC 8030 and RFC 8292 require, and decrypts it as RFC 8291 does. It shares no code with the
// sender. An invalid request fails the test. A service, or one of its devices, can be told to fail or to stay silent.
//
// Like some real services, it repeats the endpoint in its responses, so a sender that records them leaks a credential.
//
// All types are safe for concurrent use.
package pushservice
