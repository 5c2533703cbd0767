/** Runs a command in a guest on any node, through the API. */
import type { Duplex, Readable } from 'node:stream';
import {
  type CommandResult,
  FrameParser,
  frameHead,
  frameKind,
  jsonFrame,
  jsonOf,
} from '@ryokan/api/guest-exec/frames.ts';
import type { ParamValues } from '../../arguments.ts';
import { ApiError } from '../../errors.ts';
import type { Session } from '../../session.ts';
import { type GuestRow, guestLabel, guestPath } from './find-guest.ts';

export interface CommandStreams {
  /** Without it, the command's input is empty. */
  readonly stdin?: Readable | undefined;
  readonly stdout: (bytes: Uint8Array) => void | Promise<void>;
  readonly stderr: (bytes: Uint8Array) => void | Promise<void>;
}

/** A command that has started in the guest. Closing the connection kills it. */
export class GuestProcess {
  private constructor(
    private readonly guest: GuestRow,
    private readonly connection: Duplex,
  ) {}

  /** `options` are further parameters of the API method `exec`. */
  static async start(
    { api }: Session,
    guest: GuestRow,
    argv: readonly string[],
    options: ParamValues = {},
  ): Promise<GuestProcess> {
    const path = guestPath(guest);
    const { data } = await api.call('POST', `${path}/exec`, { ...options, command: [...argv] });
    const { port, ticket } = data as { port: number; ticket: string };
    const connection = await api.stream(`${path}/vncwebsocket`, { port: String(port), vncticket: ticket });
    connection.on('error', () => {});
    return new GuestProcess(guest, connection);
  }

  resize(columns: number, rows: number): void {
    this.connection.write(jsonFrame(frameKind.resize, { columns, rows }));
  }

  /** Resolves with the exit code. Rejects if `stdin` fails, so the command never takes a part of it for the whole. */
  async wait({ stdin, stdout, stderr }: CommandStreams): Promise<number> {
    const parser = new FrameParser();
    let inputError: unknown;
    const stopInput = this.forward(stdin, (error) => {
      inputError = error;
      this.connection.destroy();
    });
    try {
      for await (const chunk of this.chunks()) {
        for (const frame of parser.push(chunk)) {
          if (frame.kind === frameKind.result) return codeOf(jsonOf(frame) as CommandResult);
          if (frame.payload.length > 0)
            await (frame.kind === frameKind.stdout ? stdout : stderr)(frame.payload);
        }
      }
    } finally {
      stopInput();
      this.connection.destroy();
    }
    const lost = `the connection to ${guestLabel(this.guest)} was lost, so the command may not have finished. Check its result`;
    throw inputError ?? new ApiError(500, lost);
  }

  /** A broken connection only ends the chunks, because the missing result reveals it. */
  private async *chunks(): AsyncGenerator<Buffer> {
    try {
      yield* this.connection;
    } catch {}
  }

  private forward(stdin: Readable | undefined, onError: (error: unknown) => void): () => void {
    const { connection } = this;
    const end = () => connection.write(frameHead(frameKind.stdin, 0));
    const send = (bytes: Buffer) => {
      connection.cork();
      connection.write(frameHead(frameKind.stdin, bytes.length));
      if (!connection.write(bytes)) stdin?.pause();
      connection.uncork();
    };
    if (!stdin) end();
    connection.on('drain', () => stdin?.resume());
    stdin?.on('data', send).on('end', end).on('error', onError);
    return () => stdin?.off('data', send).destroy();
  }
}

function codeOf(result: CommandResult): number {
  if ('error' in result) throw new ApiError(500, result.error);
  // Windows has codes such as 256, which would count as success here.
  return result.code >= 0 && result.code <= 255 ? result.code : 1;
}

/** Returns a function that resolves when the stream has taken the bytes. */
export const writerOf =
  (stream: NodeJS.WritableStream) =>
  (bytes: Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => stream.write(bytes, (error) => (error ? reject(error) : resolve())));
