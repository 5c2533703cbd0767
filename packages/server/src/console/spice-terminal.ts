/** Shows a terminal to one SPICE viewer, through the same sandboxed renderer as for VNC clients. */
import type { Duplex } from 'node:stream';
import type { Logger } from '../host/log.ts';
import { type ConsoleSettings, spiceDescriptors } from './screen/console-link.ts';
import type { ConsoleSession, ConsoleTarget } from './session.ts';
import { ticketLifetimeMs } from './spice-tickets.ts';
import { renderTerminal } from './vnc-target.ts';

export interface SpiceTerminalOptions {
  readonly terminal: ConsoleTarget;
  readonly settings: ConsoleSettings;
  readonly log: Logger;
  /** Called once, when the viewer has left or none has come. */
  readonly onEnd: () => void;
}

/** The terminal starts with the viewer's first connection, and ends when any of its connections closes. */
export class SpiceTerminal implements ConsoleTarget {
  readonly terminal = false;
  #streams: Promise<readonly Duplex[]> | undefined;
  #connections = 0;
  #isClosed = false;
  readonly #unusedTimer = setTimeout(() => this.close(), ticketLifetimeMs).unref();

  constructor(private readonly options: SpiceTerminalOptions) {}

  async open(session: ConsoleSession): Promise<Duplex> {
    const index = this.#connections++;
    const stream = this.#isClosed ? undefined : (await this.#start(session))[index];
    if (!stream) throw new Error('the SPICE terminal is closed or already has a viewer');
    return stream;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#unusedTimer);
    void this.#streams?.then((streams) => {
      for (const stream of streams) stream.destroy();
    });
    this.options.onEnd();
  }

  #start(session: ConsoleSession): Promise<readonly Duplex[]> {
    const { terminal, settings, log } = this.options;
    clearTimeout(this.#unusedTimer);
    this.#streams ??= renderTerminal(() => terminal.open(session), settings, spiceDescriptors, log).then(
      (streams) => streams.map((stream) => stream.once('close', () => this.close())),
      (error: unknown) => {
        log.error({ err: error }, 'the SPICE terminal could not be started');
        this.close();
        return [];
      },
    );
    return this.#streams;
  }
}
