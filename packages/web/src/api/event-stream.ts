/**
 * Shares one event stream between all tabs of a browser. The server uses HTTP/1.1, where browsers allow only
 * six connections per host, so one stream per tab and console window would soon use them all.
 *
 * The tab that holds a Web Lock is the leader. It opens the stream and forwards the events to the other tabs
 * over a BroadcastChannel. When the leader closes, another tab acquires the lock. When the leader hangs or is
 * suspended, a visible tab steals the lock.
 */

import { clusterEvents } from '@ryokan/api/methods/cluster/cluster.ts';
import { backoffMs } from '@ryokan/api/util/backoff.ts';

/** Event types that the server sends on a stream that is not subscribed to a task. */
const eventTypes = ['hello', 'resource', 'task', 'config', 'warning'] as const;
export type EventType = (typeof eventTypes)[number];

export interface StreamListener {
  /** Every connection starts with a `hello` event. Earlier events are not replayed. */
  onEvent(type: EventType, data: unknown): void;
  onLost(): void;
  /**
   * Called when the browser stops reconnecting because the server returned an error. The session may have
   * expired.
   */
  onRefused(): void;
}

type Message =
  | { readonly kind: 'event'; readonly type: EventType; readonly data: unknown }
  /** The stream is interrupted. */
  | { readonly kind: 'lost' }
  /** A follower asks the leader for the state of the stream. */
  | { readonly kind: 'ask' }
  /** The leader replies that the stream is connected. */
  | { readonly kind: 'live' };

/** Interval at which a visible follower tab pings the leader. Also the timeout for the reply. */
const pingIntervalMs = 5_000;
const maxRetryDelayMs = 30_000;

/** Subscribes to the user's shared event stream. Returns a function that unsubscribes. */
export function joinEventStream(username: string, listener: StreamListener): () => void {
  // Web Locks require a secure context. Without them, each tab opens its own stream.
  if (!('locks' in navigator) || typeof BroadcastChannel === 'undefined') return openSource(listener).close;
  const name = `ryokan-events:${username}`;
  const channel = new BroadcastChannel(name);
  const unsubscribed = new AbortController();
  const post = (message: Message) => {
    if (!unsubscribed.signal.aborted) channel.postMessage(message);
  };
  const follower = createFollower(listener);
  let ownSource: Source | undefined;
  let lockRequest = new AbortController();
  channel.onmessage = ({ data }: MessageEvent<Message>) => {
    if (!ownSource) follower.hear(data);
    else if (data.kind === 'ask') post({ kind: ownSource.connected() ? 'live' : 'lost' });
  };
  const lead = () =>
    new Promise<void>((release) => {
      ownSource = openSource({
        onEvent: (type, data) => {
          listener.onEvent(type, data);
          post({ kind: 'event', type, data });
        },
        onLost: () => {
          listener.onLost();
          post({ kind: 'lost' });
        },
        onRefused: listener.onRefused,
      });
      unsubscribed.signal.addEventListener('abort', () => release());
    });
  const stepDown = () => {
    ownSource?.close();
    ownSource = undefined;
  };
  /**
   * Waits for the lock and acts as the leader while holding it. Queues for the lock again if it is stolen.
   */
  const compete = async (steal: boolean): Promise<void> => {
    lockRequest.abort();
    lockRequest = new AbortController();
    const requestSignal = lockRequest.signal;
    try {
      await navigator.locks.request(name, steal ? { steal } : { signal: requestSignal }, lead);
    } catch {
      // Either this tab unsubscribed, or another tab stole the lock after this one failed to respond.
    }
    if (requestSignal.aborted || unsubscribed.signal.aborted) return;
    stepDown();
    follower.forget();
    await compete(false);
  };
  const timer = setInterval(() => {
    if (ownSource || document.hidden) follower.expectNothing();
    else if (follower.isDeserted()) void compete(true);
    else {
      follower.asks();
      post({ kind: 'ask' });
    }
  }, pingIntervalMs);
  post({ kind: 'ask' });
  void compete(false);
  return () => {
    unsubscribed.abort();
    lockRequest.abort();
    clearInterval(timer);
    stepDown();
    channel.close();
  };
}

/** Creates the handler for the leader's messages in a tab that does not own the stream. */
function createFollower(listener: StreamListener) {
  let connected = false;
  let awaitingReply = false;
  return {
    hear: (message: Message) => {
      if (message.kind === 'ask') return;
      awaitingReply = false;
      if (message.kind === 'event') {
        connected = true;
        listener.onEvent(message.type, message.data);
      } else if (message.kind === 'live' && !connected) {
        // The leader's reply means that the stream is live. This tab is already listening on the channel, so
        // it cannot miss any later event.
        connected = true;
        listener.onEvent('hello', {});
      } else if (message.kind === 'lost') {
        connected = false;
        listener.onLost();
      }
    },
    asks: () => {
      awaitingReply = true;
    },
    /** Returns true if the last ping got no reply. */
    isDeserted: () => awaitingReply,
    expectNothing: () => {
      awaitingReply = false;
    },
    forget: () => {
      awaitingReply = false;
      connected = false;
    },
  };
}

interface Source {
  connected(): boolean;
  close(): void;
}

/** Opens the `EventSource` and reconnects with exponential backoff after each failure. */
function openSource(listener: StreamListener): Source {
  let source: EventSource | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  let connected = false;
  let failures = 0;
  const open = () => {
    source = new EventSource(`/api2/json${clusterEvents.path}`);
    for (const type of eventTypes) {
      source.addEventListener(type, (event) => {
        if (type === 'hello') {
          connected = true;
          failures = 0;
        }
        listener.onEvent(type, JSON.parse((event as MessageEvent<string>).data));
      });
    }
    source.onerror = () => {
      const wasConnected = connected;
      const isRefused = source?.readyState === EventSource.CLOSED;
      connected = false;
      listener.onLost();
      // The browser retries by itself, but so late that a stream that has merely ended would be reported as lost.
      if (!isRefused && !wasConnected) return;
      source?.close();
      if (isRefused) listener.onRefused();
      timer = setTimeout(open, backoffMs({ firstMs: 1000, maxMs: maxRetryDelayMs }, failures++));
    };
  };
  open();
  return {
    connected: () => connected,
    close: () => {
      clearTimeout(timer);
      source?.close();
    },
  };
}
