/** Thrown when the peer violates the protocol or requests a feature that this server does not support. */
export class RfbError extends Error {}
