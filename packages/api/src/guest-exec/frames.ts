/**
 * The protocol of a command's WebSocket. It is a byte stream of frames: one byte for the kind, the length of the payload
 * as four big-endian bytes, and the payload.
 */

export const frameKind = {
  /** From the client. An empty payload ends the input. */
  stdin: 0,
  /** An empty payload is a keepalive. */
  stdout: 1,
  stderr: 2,
  /** The server's last frame, a `CommandResult` as JSON. The client then closes the connection. */
  result: 3,
  /** From the client: `{"columns":80,"rows":24}`. */
  resize: 4,
} as const;

export type CommandResult = { readonly code: number } | { readonly error: string };

export interface Frame {
  readonly kind: number;
  readonly payload: Uint8Array;
}

const headBytes = 5;
const maxJsonBytes = 64 * 1024;

export function frameHead(kind: number, payloadBytes: number): Uint8Array {
  const head = Uint8Array.of(kind, 0, 0, 0, 0);
  new DataView(head.buffer).setUint32(1, payloadBytes);
  return head;
}

export function jsonFrame(kind: number, value: object): Uint8Array {
  const payload = new TextEncoder().encode(JSON.stringify(value));
  return joined(frameHead(kind, payload.length), payload);
}

export const jsonOf = ({ payload }: Frame): unknown => JSON.parse(new TextDecoder().decode(payload));

function joined(first: Uint8Array, second: Uint8Array): Uint8Array {
  if (first.length === 0) return second;
  const both = new Uint8Array(first.length + second.length);
  both.set(first);
  both.set(second, first.length);
  return both;
}

/** Splits a stream into frames. The payload of the three standard streams is passed on in pieces, as it arrives. */
export class FrameParser {
  private rest: Uint8Array = new Uint8Array();
  private kind = 0;
  /** The bytes of the current payload that are still to come. */
  private missing = 0;

  /** Throws if a frame with JSON is too long. */
  *push(chunk: Uint8Array): Generator<Frame> {
    this.rest = joined(this.rest, chunk);
    while (this.rest.length > 0) {
      if (this.missing === 0) {
        if (this.rest.length < headBytes) return;
        const head = this.take(headBytes);
        const view = new DataView(head.buffer, head.byteOffset);
        [this.kind, this.missing] = [view.getUint8(0), view.getUint32(1)];
        if (this.missing > 0 && this.rest.length === 0) return;
      }
      if (this.kind > frameKind.stderr) {
        if (this.missing > maxJsonBytes) throw new Error(`a frame of ${this.missing} bytes is too long`);
        if (this.rest.length < this.missing) return;
      }
      const payload = this.take(this.missing);
      this.missing -= payload.length;
      yield { kind: this.kind, payload };
    }
  }

  private take(maxBytes: number): Uint8Array {
    const bytes = this.rest.subarray(0, maxBytes);
    this.rest = this.rest.subarray(bytes.length);
    return bytes;
  }
}
