/**
 * Texts by which our tools recognise a discovery service where the protocol has no field for that. Other releases send and
 * expect them too, so they must not change. Pure.
 */

/** Begins the gRPC error for a call that only a real etcd would serve. */
export const DISCOVERY_ONLY = "etcdserver: permission denied: this is a discovery service";

/** The body of the response to an unknown ACME challenge. */
export const NO_CHALLENGE = "no such challenge is pending";
