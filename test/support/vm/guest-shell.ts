/** Client for the root shell on the serial port of the tiny guest. */
import { connect, type Socket } from 'node:net';
import { waitFor } from '../node/wait.ts';
import { stripGuestStatusLines } from './serial-shell.ts';

export class GuestShell {
  #text = '';
  readonly #socket: Socket;

  /** `path` is the Unix socket of the guest's serial port. */
  constructor(path: string) {
    this.#socket = connect(path);
    this.#socket.on('data', (chunk) => {
      this.#text += chunk.toString('latin1');
    });
    this.#socket.on('error', () => {});
  }

  ready(): Promise<true> {
    return waitFor(() => /ready boot=/.test(this.#text), {
      timeout: 120,
      what: () => `the guest to boot: ${JSON.stringify(this.#text.slice(-300))}`,
    }).then(() => true);
  }

  /** Types a line without waiting for its output. */
  type(line: string): void {
    this.#socket.write(`${line}\n`);
  }

  /** Runs a command in the guest and returns its output. `timeout` is in seconds. */
  async run(command: string, timeout = 60): Promise<string> {
    this.#text = '';
    // The quotes split the markers, so that the echoed command is not mistaken for the output.
    this.type(`echo beg''in; ${command}; echo en''d`);
    const found = await waitFor(() => /^begin\r?\n([\s\S]*)^end/m.exec(this.#text), {
      timeout,
      every: 20,
      what: () => `'${command}' to end: ${JSON.stringify(this.#text.slice(-300))}`,
    });
    return stripGuestStatusLines((found[1] ?? '').replaceAll('\r', ''));
  }

  /** Runs a command repeatedly until its output matches `wanted`. */
  async waitForOutput(command: string, wanted: RegExp): Promise<void> {
    let output = '';
    await waitFor(
      async () => {
        output = await this.run(command);
        return wanted.test(output);
      },
      { timeout: 60, what: () => `${wanted} from '${command}': ${JSON.stringify(output.slice(-300))}` },
    );
  }

  close(): void {
    this.#socket.destroy();
  }
}
