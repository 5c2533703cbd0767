/**
 * Parser for text/event-stream (HTML standard, section 9.2). Only the `event` and `data` fields are
 * supported.
 */

export interface ServerEvent {
  readonly type: string;
  /** JSON-encoded payload. */
  readonly data: string;
}

/**
 * Yields each event when its terminating blank line arrives. An unterminated event at the end of the stream
 * is discarded, as the standard requires.
 */
export async function* readServerEvents(chunks: AsyncIterable<Uint8Array>): AsyncIterable<ServerEvent> {
  const decoder = new TextDecoder();
  let pending = '';
  let type = '';
  let data: string[] = [];
  for await (const chunk of chunks) {
    pending += decoder.decode(chunk, { stream: true });
    const lines = pending.split(/\r\n|\n|\r(?!$)/);
    pending = lines.pop() ?? '';
    for (const line of lines) {
      if (line === '') {
        if (data.length > 0) yield { type: type || 'message', data: data.join('\n') };
        type = '';
        data = [];
      } else if (line.startsWith('event:')) type = fieldValue(line, 6);
      else if (line.startsWith('data:')) data.push(fieldValue(line, 5));
    }
  }
}

const fieldValue = (line: string, from: number): string => line.slice(line[from] === ' ' ? from + 1 : from);
