import { backoffMs } from '@ryokan/api/util/backoff.ts';
import { useCallback, useEffect, useRef, useState } from 'react';
import { useT } from '../../i18n/index.ts';

/** `refused` means that the node issues tickets, but no WebSocket opens. */
export type ConsoleStatus = 'off' | 'connecting' | 'connected' | 'waiting' | 'failed' | 'refused';

export interface Attempt {
  /** Incremented for each connection attempt. Add it to the dependencies of the effect that connects. */
  readonly number: number;
  readonly status: ConsoleStatus;
  readonly message: string | undefined;
  /** Opens the WebSocket of this attempt. */
  openSocket(url: string): WebSocket;
  connected(): void;
  /** Reports that the socket has closed. Retries, unless several in a row have closed before the console started. */
  disconnected(): void;
  /** Reports a failed request for a ticket, and schedules a retry with exponential backoff. */
  lost(message?: string): void;
  /** Reports a permanent failure, such as denied access. Does not schedule a retry. */
  failed(message: string): void;
  /** Reconnects immediately. */
  retry(): void;
}

const maxRetryDelayMs = 15_000;
const maxRefusedSockets = 3;
/** A guest that restarts closes a few connections early. These attempts take about half a minute. */
const maxEarlyCloses = 7;
/** A proxy may leave the handshake unanswered. */
const handshakeTimeoutMs = 15_000;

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
  const t = useT();
  const [number, setNumber] = useState(0);
  const [status, setStatus] = useState<ConsoleStatus>('connecting');
  const [message, setMessage] = useState<string>();
  const failures = useRef(0);
  /** How far the latest socket came, and how many sockets in a row have ended at that stage. */
  const stage = useRef<'opening' | 'open' | 'connected' | 'failed'>('opening');
  const streak = useRef({ stage: stage.current, count: 0 });
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  const retry = useCallback(() => {
    clearTimeout(timer.current);
    setStatus('connecting');
    setNumber((before) => before + 1);
  }, []);
  useEffect(() => () => clearTimeout(timer.current), []);
  const show = (next: ConsoleStatus, text?: string) => {
    clearTimeout(timer.current);
    setMessage(text);
    setStatus(next);
  };
  const retryLater = (text?: string) => {
    show('waiting', text);
    timer.current = setTimeout(
      retry,
      backoffMs({ firstMs: 500, maxMs: maxRetryDelayMs }, failures.current++),
    );
  };
  return {
    number,
    status,
    message,
    retry,
    openSocket(url) {
      stage.current = 'opening';
      const socket = new WebSocket(url, 'binary');
      setTimeout(() => socket.readyState === WebSocket.CONNECTING && socket.close(), handshakeTimeoutMs);
      socket.addEventListener('open', () => {
        stage.current = 'open';
      });
      return socket;
    },
    connected() {
      failures.current = 0;
      streak.current.count = 0;
      stage.current = 'connected';
      show('connected');
    },
    disconnected() {
      const reached = stage.current;
      if (reached === 'failed') return;
      const count = streak.current.stage === reached ? streak.current.count + 1 : 1;
      streak.current = { stage: reached, count };
      if (reached === 'opening' && count >= maxRefusedSockets) show('refused');
      else if (reached === 'open' && count >= maxEarlyCloses) show('failed', t('console.closedEarly'));
      else retryLater();
    },
    lost(text) {
      streak.current.count = 0;
      retryLater(text);
    },
    failed(text) {
      stage.current = 'failed';
      show('failed', text);
    },
  };
}
