/** Streams a response body in chunks until the client disconnects or the source ends. */
export type StreamSource = (send: (chunk: string) => void, signal: AbortSignal) => Promise<void>;
