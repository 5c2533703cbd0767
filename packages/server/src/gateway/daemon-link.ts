/**
 * Connects the gateway to the daemon. API calls share one multiplexed socket, while each console gets its
 * own.
 */
import { connect, type Socket } from 'node:net';
import type { RequestHead } from '../api/request.ts';
import { type Frame, FrameConnection, FrameType } from '../host/ipc/frames.ts';
import { type CachedBodyRef, ReceivedBodyCache } from '../host/ipc/response-cache.ts';
import type { Destination } from '../host/net/peer-https-agent.ts';
import { recordUnexpected } from '../host/unexpected-errors.ts';

/** Metadata of the daemon's response to a call. */
export interface ReplyHead {
  readonly status: number;
  readonly reason: string;
  readonly contentType?: string;
  readonly delayed?: boolean;
  readonly retryAfter?: number;
  readonly relay?: string;
  /** Set if the call must be forwarded to another node. */
  readonly forward?: Destination;
  readonly fileName?: string;
  /** Warning about the content of a download, in printable ASCII. It is sent as a header. */
  readonly warning?: string | undefined;
  /** Spool file that contains the response body. See host/ipc/spooled-file.ts. */
  readonly file?: string;
  readonly setCookie?: string;
  /** Close the client's connection after this response. */
  readonly close?: boolean;
  /** Set if the body is cached. Responses with the same cached body share one buffer. */
  readonly kept?: CachedBodyRef;
}

export interface PendingCall {
  /** Called with the response. If `more` is true, the body continues in `onData` calls until `onEnd`. */
  onReply(head: ReplyHead, body: Buffer, more: boolean): void;
  onData(chunk: Buffer): void;
  onEnd(): void;
  /**
   * Called if one of the other callbacks throws. No further callbacks follow, and the client's connection is
   * to be closed.
   */
  onFailure(error: unknown): void;
}

export class DaemonLink {
  private readonly frames: FrameConnection;
  private readonly calls = new Map<number, PendingCall>();
  private readonly bodies = new ReceivedBodyCache();
  private nextChannel = 1;

  private constructor(socket: Socket) {
    this.frames = new FrameConnection(socket, (frame) => this.receive(frame));
  }

  /** Connects to the daemon. `onLost` is called once when the connection closes. */
  static open(path: string, onLost: () => void): Promise<DaemonLink> {
    return new Promise((resolve, reject) => {
      const socket = connect(path);
      socket.once('error', reject);
      socket.once('connect', () => {
        socket.off('error', reject);
        socket.on('error', () => socket.destroy());
        socket.once('close', onLost);
        resolve(new DaemonLink(socket));
      });
    });
  }

  /** Starts a call and returns a function that cancels it. */
  call(head: RequestHead, body: Buffer, pending: PendingCall): () => void {
    const channel = this.nextChannel;
    this.nextChannel = channel === 0xffffffff ? 1 : channel + 1;
    this.calls.set(channel, pending);
    this.frames.send(channel, FrameType.request, head, body);
    return () => {
      if (this.calls.delete(channel)) this.frames.send(channel, FrameType.cancel);
    };
  }

  /**
   * Makes a call and resolves with the complete response. A streaming response is canceled after its first
   * part.
   */
  request(head: RequestHead, body: Buffer): Promise<{ head: ReplyHead; body: Buffer }> {
    return new Promise((resolve, reject) => {
      const cancel = this.call(head, body, {
        onReply(reply, bytes, more) {
          if (more) cancel();
          resolve({ head: reply, body: bytes });
        },
        onData: () => {},
        onEnd: () => {},
        onFailure: reject,
      });
    });
  }

  /**
   * Dispatches a frame. All clients share the link, so an error while handling a response aborts only that
   * call.
   */
  private receive(frame: Frame): void {
    const call = this.calls.get(frame.channel);
    try {
      this.dispatch(frame);
    } catch (error) {
      recordUnexpected(error, 'an answer');
      if (this.calls.delete(frame.channel)) this.frames.send(frame.channel, FrameType.cancel);
      call?.onFailure(error);
    }
  }

  private dispatch(frame: Frame): void {
    const head = frame.head as ReplyHead | undefined;
    // Resolve the body even if the call was canceled, because later responses may refer to the cached copy.
    const body = head?.kept ? this.bodies.resolve(head.kept, frame.body) : frame.body;
    const call = this.calls.get(frame.channel);
    if (!call) return;
    switch (frame.type) {
      case FrameType.response:
        this.calls.delete(frame.channel);
        call.onReply(head as ReplyHead, body, false);
        break;
      case FrameType.head:
        call.onReply(frame.head as ReplyHead, frame.body, true);
        break;
      case FrameType.data:
        call.onData(frame.body);
        break;
      case FrameType.end:
        this.calls.delete(frame.channel);
        call.onEnd();
        break;
      default:
    }
  }
}
