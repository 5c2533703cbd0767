/**
 * Implements the command protocol of a tunnel between clusters. Each line is one JSON object. Requests have a
 * `cmd` member and responses have a `success` member.
 */
import type { Duplex } from 'node:stream';
import { messageOf, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { linesOf } from '../../util/lines.ts';
import { writeInTunnelChunks } from './endpoint.ts';

/** The parameters of a command, or its response. */
export type TunnelValues = Readonly<Record<string, unknown>>;

/**
 * Serves commands until the connection closes. If `handle` rejects, the error message is sent to the peer.
 */
export async function serveTunnelCommands(
  connection: Duplex,
  handle: (command: string, params: TunnelValues) => Promise<TunnelValues>,
): Promise<void> {
  const reply = (values: TunnelValues) =>
    writeInTunnelChunks(connection, Buffer.from(`${JSON.stringify(values)}\n`));
  for await (const line of linesOf(connection)) {
    try {
      const { cmd, ...params } = JSON.parse(line) as TunnelValues;
      if (typeof cmd !== 'string') throw new Error("'cmd' missing");
      await reply({ ...(await handle(cmd, params)), success: true });
    } catch (error) {
      await reply({ success: false, msg: messageOf(error) });
    }
  }
}

/** Client side of the tunnel. Sends one command at a time. */
export class TunnelCommands {
  private readonly lines: AsyncIterator<string>;
  private last: Promise<unknown> = Promise.resolve();

  constructor(private readonly connection: Duplex) {
    this.lines = linesOf(connection)[Symbol.asyncIterator]();
  }

  /**
   * Runs a command after all earlier ones have completed. Rejects with 'failed' if the peer reports an error.
   * After any other error, it is unknown whether the peer executed the command.
   */
  run<T>(cmd: string, params: TunnelValues = {}): Promise<T> {
    const response = this.last.then(() => this.send<T>(cmd, params));
    this.last = response.catch(() => {});
    return response;
  }

  private async send<T>(cmd: string, params: TunnelValues): Promise<T> {
    await writeInTunnelChunks(this.connection, Buffer.from(`${JSON.stringify({ cmd, ...params })}\n`));
    const { value, done } = await this.lines.next();
    if (done)
      throw new RyokanError(
        'unavailable',
        msg`[remote.tunnelClosed] the other cluster has closed the tunnel`,
      );
    const { success, msg: reason, ...response } = JSON.parse(value) as TunnelValues;
    if (success) return response as T;
    throw new RyokanError('failed', msg`[remote.commandFailed] the other cluster reports: ${String(reason)}`);
  }

  close(): void {
    this.connection.end();
  }
}
