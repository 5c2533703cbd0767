/** Describes the errors that an NBD server reports. */

const errorTexts: Readonly<Record<number, string>> = {
  1: 'Operation not permitted',
  5: 'Input/output error',
  22: 'Invalid argument',
  28: 'No space left on device',
  95: 'Operation not supported',
  108: 'the server is shutting down',
};

export const errorText = (error: number): string => errorTexts[error] ?? `error ${error}`;

/** Returns the message in the payload of an error chunk, or else the description of its error number. */
export const errorChunkText = (payload: Buffer): string =>
  payload.toString('utf8', 6, 6 + payload.readUInt16BE(4)) || errorText(payload.readUInt32BE(0));
