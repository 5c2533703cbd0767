/** Connects a command to a client that speaks the protocol of `@ryokan/api/guest-exec/frames.ts`. */
import { Duplex, PassThrough, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { messageOf } from '@ryokan/api/errors.ts';
import {
  type CommandResult,
  type Frame,
  FrameParser,
  frameHead,
  frameKind,
  jsonFrame,
  jsonOf,
} from '@ryokan/api/guest-exec/frames.ts';
import type { AttachProgram, OutputStream } from '../guests/exec/command.ts';
import { every } from '../host/every.ts';
import { openTerminal } from './shell.ts';
import type { Resizable } from './term-protocol.ts';

export interface CommandClient {
  /** Fails, instead of ending, if the client disconnects. */
  readonly input: AsyncIterable<Buffer>;
  readonly onOutput: (bytes: Buffer, stream: OutputStream) => Promise<void>;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
  /** Reports the size of the client's terminal, now and whenever it changes. */
  readonly watchSize: (target: Resizable) => void;
}

/** While the input is not read, only a write reveals that the client has gone. */
const keepaliveIntervalMs = 5000;

const isSize = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value > 0 && value < 10_000;

/** Resolves once the stream has accepted the bytes, or has been destroyed. */
const written = (stream: Writable, bytes: Uint8Array): Promise<void> =>
  new Promise((resolve) => {
    const done = () => {
      stream.off('drain', done).off('close', done);
      resolve();
    };
    if (!stream.writable || stream.write(bytes)) resolve();
    else stream.on('drain', done).on('close', done);
  });

/** Calls `run`, which resolves with the exit code, and returns the stream for the client. */
export function commandStream(run: (client: CommandClient) => Promise<number>): Duplex {
  const [input, output] = [new PassThrough(), new PassThrough()];
  const parser = new FrameParser();
  const disconnected = new AbortController();
  let size: readonly [columns: number, rows: number] | undefined;
  let terminal: Resizable | undefined;
  const receive = async (frame: Frame) => {
    if (frame.kind === frameKind.stdin)
      return frame.payload.length > 0 ? written(input, frame.payload) : void input.end();
    const { columns, rows } = Object(jsonOf(frame));
    if (frame.kind !== frameKind.resize || !isSize(columns) || !isSize(rows)) return;
    size = [columns, rows];
    terminal?.resize(...size);
  };
  const stream = new Duplex({
    read: () => void output.resume(),
    write(chunk: Buffer, _encoding, done) {
      const receiveAll = async () => {
        for (const frame of parser.push(chunk)) await receive(frame);
      };
      receiveAll().then(() => done(), done);
    },
    destroy(error, done) {
      disconnected.abort();
      input.destroy();
      output.destroy();
      done(error);
    },
  });
  output.on('data', (bytes) => stream.push(bytes) || output.pause());
  const send = (kind: number, bytes: Uint8Array) =>
    written(output, Buffer.concat([frameHead(kind, bytes.length), bytes]));
  const keepalive = every('the keepalive of a command', keepaliveIntervalMs, () =>
    send(frameKind.stdout, new Uint8Array()),
  );
  const finish = (result: CommandResult) => {
    void keepalive.stop();
    // Further input is discarded, so that the client's closing of the connection is seen.
    input.destroy();
    return written(output, jsonFrame(frameKind.result, result));
  };
  const client: CommandClient = {
    input,
    onOutput: (bytes, name) => send(frameKind[name], bytes),
    signal: disconnected.signal,
    watchSize(target) {
      terminal = target;
      if (size) target.resize(...size);
    },
  };
  void run(client).then(
    (code) => finish({ code }),
    (error: unknown) => finish({ error: messageOf(error) }),
  );
  return stream;
}

/** Runs the program on a pseudoterminal, where all output is standard output. Resolves with the exit code. */
export async function runOnTerminal(attached: AttachProgram, client: CommandClient): Promise<number> {
  const { input, onOutput, signal, watchSize } = client;
  try {
    const terminal = await openTerminal(attached.program, attached.args, '/');
    watchSize(terminal);
    pipeline(input, terminal, { end: false }).catch(() => {});
    const output = new Writable({
      write: (bytes: Buffer, _encoding, done) => void onOutput(bytes, 'stdout').then(() => done()),
    });
    await pipeline(terminal, output, { signal }).finally(() => terminal.destroy());
    return await terminal.exitCode;
  } finally {
    attached.release();
  }
}
