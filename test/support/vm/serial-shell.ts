/**
 * Runs commands in the root shell on the tiny guest's serial port, through the port's Unix socket on the
 * host.
 */
import { connect } from 'node:net';
import { waitFor } from '../node/wait.ts';

/**
 * Connects to the serial port, types `send` if given, and waits until the output matches `pattern`. Returns
 * the match. `timeout` is in seconds.
 */
export async function waitForSerialOutput(
  path: string,
  pattern: RegExp,
  { send, timeout = 90 }: { readonly send?: string; readonly timeout?: number } = {},
): Promise<RegExpExecArray> {
  const socket = connect(path);
  let text = '';
  socket.on('data', (chunk) => {
    text += chunk.toString('latin1');
  });
  socket.on('error', () => {});
  if (send !== undefined) socket.write(send);
  const match = () => {
    const found = pattern.exec(text);
    if (!found && socket.closed)
      throw new Error(`${path} was closed before ${pattern}: ${JSON.stringify(text.slice(-4000))}`);
    return found ?? undefined;
  };
  try {
    return await waitFor(match, {
      timeout,
      every: 20,
      what: () => `${pattern} on ${path}: ${JSON.stringify(text.slice(-4000))}`,
    });
  } finally {
    socket.destroy();
  }
}

/** Waits until the tiny guest has booted. */
export const waitForTinyGuestBoot = (path: string): Promise<unknown> =>
  waitForSerialOutput(path, /ready boot=/);

let count = 0;

/** Runs a command in the guest's shell and returns its output. */
export async function inGuest(path: string, command: string, timeoutSeconds = 30): Promise<string> {
  const number = ++count;
  // The markers are split with quotes so that the terminal's echo of the command does not match the pattern.
  const send = `echo "beg""in-${number}"; ${command}; echo "done""-${number}"\n`;
  const pattern = new RegExp(`begin-${number}\\r?\\n([^]*?)done-${number}\\r?\\n`);
  const [, printed = ''] = await waitForSerialOutput(path, pattern, { send, timeout: timeoutSeconds });
  return stripGuestStatusLines(printed.replaceAll('\r', '')).trim();
}

/**
 * Removes the status lines that the tiny guest prints asynchronously, such as a new DHCP address, from a
 * command's output.
 */
export const stripGuestStatusLines = (text: string): string => text.replace(/^ryokan-guest: .*\n/gm, '');
