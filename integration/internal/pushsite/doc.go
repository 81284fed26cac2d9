// Package pushsite is an application that uses Web Push: a cluster with its keys, users, devices and push services.
package pushsite
