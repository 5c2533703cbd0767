/** Parses and formats hosts as users enter them, such as `pve1`, `10.0.0.1:8006` or `[fd00::1]:8006`. */

/** Default port of the API. */
const apiPort = 8006;

interface HostPort {
  readonly address: string;
  readonly port: number;
}

export function splitHostPort(text: string): HostPort {
  const match = /^(?:\[(.+)\]|([^:]+)|(.*:.*:.*))(?::(\d+))?$/.exec(text);
  const address = match?.[1] ?? match?.[2] ?? match?.[3] ?? text;
  return { address, port: Number(match?.[4] ?? apiPort) };
}

/** The inverse of `splitHostPort`. Omits the default port. */
export function joinHostPort({ address, port }: HostPort): string {
  return port === apiPort ? address : `${urlHost(address)}:${port}`;
}

/** Formats a host for use in a URL, adding brackets around IPv6 addresses. */
export const urlHost = (host: string): string => (host.includes(':') ? `[${host}]` : host);

/**
 * TLS server name (SNI) for connections between nodes. For this name, a gateway presents the node's identity instead
 * of its custom certificate. It requests a client certificate only for this name, because browsers that have one
 * would prompt the user.
 */
export const nodeServerName = 'node.ryokan.internal';

/** Like `nodeServerName`, but the gateway presents the certificate that browsers see. */
export const nodeWebServerName = `web.${nodeServerName}`;
