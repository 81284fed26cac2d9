// A WebSocket attempt that times out can mean a proxy that swallows WebSockets, or a node that is busy with a reconnect
// storm. Falling back would add handshakes to the storm, so a client whose WebSocket has worked keeps trying for a while.

/** @import { Client } from "./pushd.js" */

const STALL_GRACE_MS = 60000;

/** @param {Client} client */
export function socketWorked(client) { client.socketStalls = {}; }

/** Records a stalled attempt, and returns whether it is too early to suspect the transport. @param {Client} client */
export function tolerateStall(client) {
  const stalls = client.socketStalls;
  if (!stalls) return false;
  stalls.since ??= Date.now();
  return Math.abs(Date.now() - stalls.since) < STALL_GRACE_MS;
}

/** Plain requests fail too, so the stalls so far say nothing about WebSockets. @param {Client} client */
export function forgetStalls(client) { delete client.socketStalls?.since; }
