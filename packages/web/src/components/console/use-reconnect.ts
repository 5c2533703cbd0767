import { useCallback, useEffect, useRef, useState } from 'react';

export type ConsoleStatus = 'off' | 'connecting' | 'connected' | 'waiting' | 'failed';

export interface Attempt {
  /** Incremented for each connection attempt. Add it to the dependencies of the effect that connects. */
  readonly number: number;
  readonly status: ConsoleStatus;
  readonly message: string | undefined;
  connected(): void;
  /** Reports a lost connection and schedules a retry with exponential backoff. */
  lost(message?: string): void;
  /** Reports a permanent failure, such as denied access. Does not schedule a retry. */
  failed(message: string): void;
  /** Reconnects immediately. */
  retry(): void;
}

const maxRetryDelayMs = 15_000;

/**
 * Defers `connect` to the next tick and returns a function that cancels the call. An effect can be cleaned up
 * immediately, when React runs it twice or the user switches tabs quickly. Without the delay, the node would
 * then keep an unused console open until it times out.
 */
export function connectSoon(connect: () => void): () => void {
  const timeout = setTimeout(connect);
  return () => clearTimeout(timeout);
}

/** Tracks a console's connection status and schedules reconnects. */
export function useReconnect(): Attempt {
  const [number, setNumber] = useState(0);
  const [status, setStatus] = useState<ConsoleStatus>('connecting');
  const [message, setMessage] = useState<string>();
  const failures = useRef(0);
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  const retry = useCallback(() => {
    clearTimeout(timer.current);
    setStatus('connecting');
    setNumber((before) => before + 1);
  }, []);
  useEffect(() => () => clearTimeout(timer.current), []);
  return {
    number,
    status,
    message,
    connected: useCallback(() => {
      failures.current = 0;
      setMessage(undefined);
      setStatus('connected');
    }, []),
    lost: useCallback(
      (text) => {
        setMessage(text);
        setStatus('waiting');
        clearTimeout(timer.current);
        timer.current = setTimeout(retry, Math.min(maxRetryDelayMs, 500 * 2 ** failures.current++));
      },
      [retry],
    ),
    failed: useCallback((text) => {
      setMessage(text);
      setStatus('failed');
    }, []),
    retry,
  };
}
