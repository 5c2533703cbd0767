/**
 * Implements the terminal protocol of the `termproxy` WebSocket. The client first sends `user:ticket` and a
 * newline, and the server replies `OK`. After that, the client sends `0:LENGTH:DATA` for input (length in
 * bytes), `1:COLUMNS:ROWS:` to resize and `2` as a keepalive.
 */
const encoder = new TextEncoder();

export const keepAlive = '2';
export const keepAliveMs = 30_000;

export function hello(user: string, ticket: string): string {
  return `${user}:${ticket}\n`;
}

export function input(data: string): string {
  return `0:${encoder.encode(data).length}:${data}`;
}

export function size(columns: number, rows: number): string {
  return `1:${columns}:${rows}:`;
}

/**
 * Parses the server's first message. Returns whether the login was accepted and any output that follows the
 * `OK`.
 */
export function readGreeting(bytes: Uint8Array): { accepted: boolean; rest: Uint8Array } {
  const accepted = bytes[0] === 0x4f && bytes[1] === 0x4b;
  return { accepted, rest: accepted ? bytes.subarray(2) : bytes };
}
