/** Settings that the daemon sends to the gateway as the first JSON line on stdin. */
export interface GatewaySettings extends GatewayDynamicSettings {
  readonly node: string;
  readonly listen: string;
  readonly port: number;
  /** Path of the daemon's socket for API calls. Consoles use `relaySocket`. */
  readonly socket: string;
  readonly relaySocket: string;
  /** Directory for uploads, owned by the gateway user. */
  readonly spool: string;
  /** Directory of the built Web UI. */
  readonly webRoot: string;
}

/** Settings that can change while the gateway runs. Each further line on stdin is an update. */
export interface GatewayDynamicSettings {
  /** The node's identity, for other nodes and SPICE viewers. */
  readonly cert: string;
  readonly key: string;
  /** The custom certificate for all other clients. Without it, they get the identity too. */
  readonly web?: { readonly cert: string; readonly key: string } | undefined;
  /**
   * HSTS max-age in seconds (RFC 6797). 0 makes browsers drop the policy. If undefined, no header is sent.
   */
  readonly hsts?: number;
}

/**
 * A message from the gateway to the daemon, sent as one JSON line on stdout. The first message reports
 * whether the gateway is listening.
 */
export interface GatewayMessage {
  readonly listening?: true;
  /** System error code if listening failed, such as EADDRINUSE. */
  readonly error?: string;
  readonly unexpected?: {
    readonly where: string;
    readonly message: string;
    readonly stack?: string | undefined;
  };
}
