/** Describes the errors that an NBD server reports. */

const errorTexts: Readonly<Record<number, string>> = {
  1: 'Operation not permitted',
  5: 'Input/output error',
  22: 'Invalid argument',
  28: 'No space left on device',
  95: 'Operation not supported',
  108: 'the server is shutting down',
};

/** The server has refused or failed a request. The connection is intact. */
export class NbdRequestError extends Error {
  /** QEMU also reports an exceeded quota as ENOSPC. */
  readonly code: 'ENOSPC' | undefined;

  constructor(errno: number, message = '') {
    super(message || (errorTexts[errno] ?? `error ${errno}`));
    this.code = errno === 28 ? 'ENOSPC' : undefined;
  }
}

/** Parses the payload of an error chunk. */
export const errorInChunk = (payload: Buffer): NbdRequestError =>
  new NbdRequestError(payload.readUInt32BE(0), payload.toString('utf8', 6, 6 + payload.readUInt16BE(4)));
