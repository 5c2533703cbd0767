/** Serves a screen to one SPICE viewer, which opens a connection for each channel: main, display and inputs. */
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Area, Framebuffer } from '../framebuffer.ts';
import type { Screen } from '../rfb/rfb-session.ts';
import { SpiceChannel, SpiceError, words } from './channel.ts';
import { type KeyboardLayout, ScancodeDecoder } from './scancodes.ts';

const channelType = { main: 1, display: 2, inputs: 3 } as const;
const fromServer = {
  mainInit: 103,
  channelList: 104,
  displayMark: 102,
  drawCopy: 304,
  surfaceCreate: 314,
  inputsInit: 101,
  motionAck: 111,
} as const;
const fromViewer = {
  attachChannels: 104,
  displayInit: 101,
  keyDown: 101,
  keyUp: 102,
  keyModifiers: 103,
  mouseMotion: 111,
  mousePosition: 112,
  mousePress: 113,
  mouseRelease: 114,
} as const;

/** In this mode the viewer sends absolute positions and does not capture the mouse. */
const clientMouseMode = 2;
const capsLockFlag = 4;
/** The viewer stops sending positions unless each group of this size is acknowledged. */
const motionsPerAck = 4;
const minUpdateIntervalMs = 20;

/** Never resolves. Rejects with `EndOfStream` when the viewer leaves, and with `SpiceError` if it misbehaves. */
export function serveSpice(
  connections: readonly Duplex[],
  screen: Screen,
  password: string,
  layout: KeyboardLayout,
): Promise<never> {
  return Promise.race(
    connections.map(async (connection) => {
      const channel = await SpiceChannel.accept(connection, password);
      if (channel.type === channelType.main) return serveMain(channel);
      if (channel.type === channelType.display) return serveDisplay(channel, screen);
      if (channel.type === channelType.inputs) return serveInputs(channel, screen, layout);
      throw new SpiceError(`there is no channel of type ${channel.type}`);
    }),
  );
}

async function serveMain(channel: SpiceChannel): Promise<never> {
  // Session ID, number of displays, supported and current mouse mode, and four fields about agent and video.
  await channel.send(fromServer.mainInit, words(1, 1, clientMouseMode, clientMouseMode, 0, 0, 0, 0));
  const list = Buffer.concat([words(2), Buffer.from([channelType.display, 0, channelType.inputs, 0])]);
  for (;;)
    if ((await channel.receive()).type === fromViewer.attachChannels)
      await channel.send(fromServer.channelList, list);
}

async function serveDisplay(channel: SpiceChannel, screen: Screen): Promise<never> {
  while ((await channel.receive()).type !== fromViewer.displayInit);
  const { picture } = screen;
  const whole = { x: 0, y: 0, width: picture.width, height: picture.height };
  // Surface 0, its size, the format xRGB with 32 bits, and the flag for the primary surface.
  await channel.send(fromServer.surfaceCreate, words(0, whole.width, whole.height, 32, 1));
  const sendChanges = async () => {
    screen.draw();
    for (const area of picture.takeDamage(whole))
      await channel.send(fromServer.drawCopy, drawCopyMessage(picture, area));
  };
  const nextChange = () =>
    new Promise<void>((resolve) => {
      screen.onChange = resolve;
    });
  const followScreen = async (): Promise<never> => {
    for (let isFirst = true; ; isFirst = false) {
      const changed = nextChange();
      await sendChanges();
      if (isFirst) await channel.send(fromServer.displayMark);
      await Promise.all([changed, sleep(minUpdateIntervalMs)]);
    }
  };
  const ignoreMessages = async (): Promise<never> => {
    for (;;) await channel.receive();
  };
  return Promise.race([followScreen(), ignoreMessages()]);
}

/** Offset of the image in a DRAW_COPY message that has no clip rectangles. */
const imageOffset = 57;

/** Encodes an area as an uncompressed bitmap. */
function drawCopyMessage({ pixels, width: stride }: Framebuffer, { x, y, width, height }: Area): Buffer {
  const rows = Array.from({ length: height }, (_, row) =>
    Buffer.from(pixels.buffer, pixels.byteOffset + ((y + row) * stride + x) * 4, width * 4),
  );
  return Buffer.concat([
    // Surface, destination (top, left, bottom, right) and clip type "none".
    words(0, y, x, y + height, x + width),
    Buffer.from([0]),
    // Source area, the raster operation "put" (16 bits), the scale mode and an empty mask.
    words(imageOffset, 0, 0, height, width),
    Buffer.from([8, 0, 0]),
    Buffer.alloc(13),
    // Image descriptor: ID 0, type "bitmap", no caching, size.
    Buffer.alloc(10),
    words(width, height),
    // Bitmap: 32 bits per pixel, top down, size, stride and no palette.
    Buffer.from([8, 4]),
    words(width, height, width * 4, 0),
    ...rows,
  ]);
}

async function serveInputs(channel: SpiceChannel, screen: Screen, layout: KeyboardLayout): Promise<never> {
  await channel.send(fromServer.inputsInit, Buffer.alloc(2));
  const keys = new ScancodeDecoder(layout);
  const mouse = { x: 0, y: 0, buttons: 0 };
  let motions = 0;
  for (;;) {
    const { type, body } = await channel.receive();
    // Padding makes a truncated message harmless.
    const fields = Buffer.concat([body, Buffer.alloc(8)]);
    if (type === fromViewer.keyDown || type === fromViewer.keyUp) {
      const key = keys.decode(fields.readUInt32LE(), type === fromViewer.keyDown);
      if (key !== undefined) screen.key(key, type === fromViewer.keyDown);
    } else if (type === fromViewer.keyModifiers) keys.capsLock = (fields.readUInt16LE() & capsLockFlag) !== 0;
    else if (type === fromViewer.mousePress || type === fromViewer.mouseRelease) {
      // SPICE and RFB number the buttons alike: left, middle, right, wheel up, wheel down.
      const bit = 1 << (fields.readUInt8() - 1);
      mouse.buttons = type === fromViewer.mousePress ? mouse.buttons | bit : mouse.buttons & ~bit;
      screen.pointer(mouse.x, mouse.y, mouse.buttons);
    } else if (type === fromViewer.mousePosition) {
      Object.assign(mouse, { x: fields.readUInt32LE(0), y: fields.readUInt32LE(4) });
      screen.pointer(mouse.x, mouse.y, mouse.buttons);
    }
    const isMotion = type === fromViewer.mouseMotion || type === fromViewer.mousePosition;
    if (isMotion && ++motions % motionsPerAck === 0) await channel.send(fromServer.motionAck);
  }
}
