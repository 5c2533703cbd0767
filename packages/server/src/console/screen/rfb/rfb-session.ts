/** Serves one VNC client. Forwards the client's input to the screen and sends screen updates on request. */
import type { Duplex } from 'node:stream';
import { ByteReader } from '../../../util/byte-reader.ts';
import type { Area, Framebuffer } from '../framebuffer.ts';
import { type ClientMessage, readClientMessage } from './client-messages.ts';
import { cursorRectangle, desktopSizeRectangle, encoding, rawRectangle, ZrleEncoder } from './encodings.ts';
import { performHandshake } from './handshake.ts';
import { type PixelFormat, serverPixelFormat } from './pixel-format.ts';

/** Screen that an RFB session displays and sends input to. */
export interface Screen {
  readonly name: string;
  /** Current framebuffer. It is replaced when the screen is resized. */
  readonly picture: Framebuffer;
  /** Called when the screen may need to be redrawn. */
  onChange: () => void;
  /** Called with the text that the user has selected. */
  onCopy: (text: string) => void;
  /** Called when the bell rings. */
  onBell: () => void;
  /** Renders pending changes into the framebuffer. */
  draw(): void;
  /** Resizes the screen. Returns false if the size is not supported. */
  resize(width: number, height: number): boolean;
  key(keysym: number, down: boolean): void;
  pointer(x: number, y: number, buttons: number): void;
  clipboard(text: string): void;
}

/** Minimum interval between updates in ms. Faster updates would use resources with no visible benefit. */
const minUpdateIntervalMs = 20;

/** Update request that stays pending until the screen changes. */
type Request = Area & { readonly incremental: boolean };

export class RfbSession {
  #format: PixelFormat = serverPixelFormat;
  #encodings: ReadonlySet<number> = new Set();
  readonly #zrle = new ZrleEncoder();
  #request: Request | undefined;
  /** Pseudo-encoding rectangles to send with the next update. */
  #announcements: Array<() => Buffer> = [];
  #sending = false;
  #lastUpdate = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly stream: Duplex,
    private readonly screen: Screen,
    private readonly password: string,
  ) {}

  /**
   * Runs the session and never resolves. Rejects with `EndOfStream` when the client disconnects and with
   * `RfbError` on a protocol violation.
   */
  async run(): Promise<never> {
    const reader = new ByteReader(this.stream);
    const { name, picture } = this.screen;
    const { width, height } = picture;
    await performHandshake(reader, this.stream, { password: this.password, name, width, height });
    this.screen.onChange = () => this.#schedule();
    this.screen.onBell = () => void this.stream.write(Buffer.from([2]));
    this.screen.onCopy = (text) => this.#sendCutText(text);
    try {
      for (;;) this.#handle(await readClientMessage(reader));
    } finally {
      clearTimeout(this.#timer);
      this.#zrle.close();
    }
  }

  #handle(message: ClientMessage): void {
    const { screen } = this;
    switch (message.type) {
      case 'pixel-format':
        this.#format = message.format;
        return;
      case 'encodings':
        this.#encodings = new Set(message.encodings);
        if (this.#encodings.has(encoding.cursor)) {
          this.#announcements.push(() => cursorRectangle(this.#format));
        }
        return;
      case 'update-request':
        return this.#ask({ ...message.area, incremental: message.incremental });
      case 'key':
        return screen.key(message.keysym, message.down);
      case 'pointer':
        return screen.pointer(message.x, message.y, message.buttons);
      case 'cut-text':
        if (message.text !== undefined) screen.clipboard(message.text);
        return;
      case 'desktop-size':
        return this.#resize(message.width, message.height, message.screens);
    }
  }

  /** Queues an update request. Requests that arrive faster than they can be served are merged. */
  #ask(request: Request): void {
    if (!request.incremental) {
      this.screen.picture.damage(request);
      if (this.#encodings.has(encoding.extendedDesktopSize)) {
        this.#announcements.push(() => desktopSizeRectangle(this.screen.picture, 0, 0));
      }
    }
    this.#request = this.#request ? mergeRequests(this.#request, request) : request;
    this.#schedule();
  }

  #resize(width: number, height: number, screens: number): void {
    // ExtendedDesktopSize status codes are 0 (success), 2 (out of resources) and 3 (invalid screen layout).
    const status = screens !== 1 ? 3 : this.screen.resize(width, height) ? 0 : 2;
    this.#announcements.push(() => desktopSizeRectangle(this.screen.picture, 1, status));
    this.#schedule();
  }

  #schedule(): void {
    if (this.#timer !== undefined || this.#sending || !this.#request) return;
    const wait = Math.max(0, this.#lastUpdate + minUpdateIntervalMs - Date.now());
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      // Destroy the stream if the update fails, which also ends the read loop.
      void this.#update().catch(() => this.stream.destroy());
    }, wait);
  }

  async #update(): Promise<void> {
    const request = this.#request;
    if (!request || this.#sending) return;
    this.screen.draw();
    const { picture } = this.screen;
    const areas = picture.takeDamage(request);
    if (areas.length === 0 && this.#announcements.length === 0) return;
    this.#request = undefined;
    this.#sending = true;
    const rectangles = this.#announcements.map((announcement) => announcement());
    this.#announcements = [];
    for (const area of areas) rectangles.push(await this.#encode(picture, area));
    await this.#send(Buffer.concat([updateHeader(rectangles.length), ...rectangles]));
    this.#sending = false;
    this.#lastUpdate = Date.now();
    this.#schedule();
  }

  #encode(picture: Framebuffer, area: Area): Promise<Buffer> | Buffer {
    return this.#encodings.has(encoding.zrle)
      ? this.#zrle.rectangle(picture, area, this.#format)
      : rawRectangle(picture, area, this.#format);
  }

  /** Resolves once the data has been flushed, so that a slow client applies backpressure. */
  #send(bytes: Buffer): Promise<void> {
    return new Promise((resolve, reject) => {
      this.stream.write(bytes, (error) => (error ? reject(error) : resolve()));
    });
  }

  /**
   * Sends clipboard text to the client. The message supports only Latin-1, so other characters become `?`.
   */
  #sendCutText(text: string): void {
    const bytes = Buffer.from(text.replace(/[^\0-\xff]/gu, '?'), 'latin1');
    const head = Buffer.alloc(8);
    head.writeUInt8(3);
    head.writeUInt32BE(bytes.length, 4);
    this.stream.write(Buffer.concat([head, bytes]));
  }
}

function updateHeader(rectangles: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt16BE(rectangles, 2);
  return bytes;
}

function mergeRequests(request: Request, other: Request): Request {
  const x = Math.min(request.x, other.x);
  const y = Math.min(request.y, other.y);
  return {
    x,
    y,
    width: Math.max(request.x + request.width, other.x + other.width) - x,
    height: Math.max(request.y + request.height, other.y + other.height) - y,
    incremental: request.incremental && other.incremental,
  };
}
