/** Reads and writes consecutive ports, such as `8000-8010`. */

export interface PortSpan {
  readonly port: number;
  /** The number of ports, starting at `port`. Default: 1. */
  readonly count?: number | undefined;
}

export const lastPort = ({ port, count = 1 }: PortSpan): number => port + count - 1;

export const formatPortSpan = (span: PortSpan): string =>
  lastPort(span) === span.port ? String(span.port) : `${span.port}-${lastPort(span)}`;

/** Returns undefined unless the text is a port, or a range that names its lower port first. */
export function parsePortSpan(text: string | number): { port: number; count: number } | undefined {
  const [, first, last = first] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(String(text)) ?? [];
  const [port, end] = [Number(first), Number(last)];
  return port >= 1 && end >= port && end <= 65_535 ? { port, count: end - port + 1 } : undefined;
}

/** Formats the node's side of a forward, such as `192.0.2.5:8000-8010/tcp`. */
export const formatNodePort = (
  forward: PortSpan & { readonly proto: string; readonly nodeAddress?: string | undefined },
): string =>
  `${forward.nodeAddress ? `${forward.nodeAddress}:` : ''}${formatPortSpan(forward)}/${forward.proto}`;
