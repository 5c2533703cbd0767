/** Reads the segments in which `runScript` stores one output stream of a command. */
import { AgentError, type AgentSession } from '../agent-client.ts';
import { readChunk } from '../agent-commands.ts';
import { isDisabled } from './agent-runner.ts';

const readBytes = 1024 ** 2;
const noBytes = Buffer.alloc(0);

export class OutputSpool {
  private index = 0;
  private handle: number | undefined;

  /** `prefix` is the path in the guest, without the number of the segment. */
  constructor(private readonly prefix: string) {}

  /** Returns the next bytes, which are none if the command has not written more. */
  async read(agent: AgentSession): Promise<Buffer> {
    this.handle ??= await this.open(agent, this.index, 'rb');
    if (this.handle === undefined) return noBytes;
    const { bytes } = await readChunk(agent, this.handle, readBytes);
    if (bytes.length > 0) return bytes;
    const next = await this.open(agent, this.index + 1, 'rb');
    if (next === undefined) return noBytes;
    // The segment is complete now, and may have grown since the first read.
    const rest = await readChunk(agent, this.handle, 2 * readBytes);
    await this.close(agent);
    this.handle = await this.open(agent, this.index++, 'wb');
    await this.close(agent);
    this.handle = next;
    return rest.bytes.length > 0 ? rest.bytes : (await readChunk(agent, next, readBytes)).bytes;
  }

  async close(agent: AgentSession): Promise<void> {
    if (this.handle !== undefined) await agent.call('guest-file-close', { handle: this.handle });
    this.handle = undefined;
  }

  /** Returns undefined if the segment does not exist yet. The agent translates its errors, so they cannot be told apart. */
  private open(agent: AgentSession, index: number, mode: 'rb' | 'wb'): Promise<number | undefined> {
    return agent.call<number>('guest-file-open', { path: `${this.prefix}.${index}`, mode }).catch((error) => {
      if (mode === 'rb' && error instanceof AgentError && !isDisabled(error)) return undefined;
      throw error;
    });
  }
}
