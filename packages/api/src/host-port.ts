/** Parses a host as users enter it, such as `pve1`, `10.0.0.1:8006` or `[fd00::1]:8006`. */

/** Default port of the API. */
const apiPort = 8006;

export function splitHostPort(text: string): { readonly address: string; readonly port: number } {
  const match = /^(?:\[(.+)\]|([^:]+)|(.*:.*:.*))(?::(\d+))?$/.exec(text);
  const address = match?.[1] ?? match?.[2] ?? match?.[3] ?? text;
  return { address, port: Number(match?.[4] ?? apiPort) };
}
