/**
 * Formats and parses server-sent events (text/event-stream, HTML standard, section 9.2). Only the `event` and
 * `data` fields are supported. The Web UI reads streams with the browser's `EventSource`.
 */

export interface ServerEvent {
  /** `message` if the event has no `event` field. */
  readonly type: string;
  /** JSON-encoded payload. */
  readonly data: string;
}

/**
 * Keepalive that is sent because proxies and browsers drop idle connections. It is a comment, so parsers
 * ignore it.
 */
export const keepAliveComment = ': alive\n\n';

/** Formats an event with a JSON payload. JSON contains no line breaks, so one `data` field is enough. */
export const formatServerEvent = (type: string | undefined, payload: unknown): string =>
  `${type === undefined ? '' : `event: ${type}\n`}data: ${JSON.stringify(payload)}\n\n`;

/** Incremental parser. The stream may be split anywhere, even within a character or a CRLF. */
export class ServerEventParser {
  private readonly decoder = new TextDecoder();
  /** The start of a line whose end has not arrived yet. */
  private partialLine = '';
  private endedWithCr = false;
  private type = '';
  private data: string | undefined;

  /** `maxEventLength` is in characters. Ryokan never sends events longer than the default. */
  constructor(private readonly maxEventLength = 256 * 1024 * 1024) {}

  /**
   * Parses a chunk and returns the events that are now complete. Throws if an unfinished event exceeds the
   * maximum length.
   */
  push(chunk: Uint8Array): ServerEvent[] {
    const text = this.decoder.decode(chunk, { stream: true });
    if (text === '') return [];
    // Only the new text is scanned, because a long line can arrive in thousands of chunks.
    const lines = (this.endedWithCr && text.startsWith('\n') ? text.slice(1) : text).split(/\r\n|\n|\r/);
    this.endedWithCr = text.endsWith('\r');
    lines[0] = this.partialLine + lines[0];
    this.partialLine = lines.pop() ?? '';
    const events = lines.flatMap((line) => this.readLine(line) ?? []);
    if (this.partialLine.length + (this.data?.length ?? 0) > this.maxEventLength)
      throw new Error('a message is too long');
    return events;
  }

  private readLine(line: string): ServerEvent | undefined {
    if (line === '') {
      const { type, data } = this;
      this.type = '';
      this.data = undefined;
      return data === undefined ? undefined : { type: type || 'message', data };
    }
    this.type = fieldValue(line, 'event:') ?? this.type;
    const data = fieldValue(line, 'data:');
    if (data !== undefined) this.data = this.data === undefined ? data : `${this.data}\n${data}`;
    return undefined;
  }
}

function fieldValue(line: string, prefix: string): string | undefined {
  if (!line.startsWith(prefix)) return undefined;
  return line.slice(line[prefix.length] === ' ' ? prefix.length + 1 : prefix.length);
}

/**
 * Yields each event when its terminating blank line arrives. An unterminated event at the end of the stream
 * is discarded, as the standard requires.
 */
export async function* readServerEvents(chunks: AsyncIterable<Uint8Array>): AsyncIterable<ServerEvent> {
  const parser = new ServerEventParser();
  for await (const chunk of chunks) yield* parser.push(chunk);
}
