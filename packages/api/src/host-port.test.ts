import { expect, it } from 'vitest';
import { splitHostPort } from './host-port.ts';

it.each([
  ['pve1', 'pve1', 8006],
  ['10.0.0.1:443', '10.0.0.1', 443],
  ['[fd00::1]:443', 'fd00::1', 443],
  ['[fd00::1]', 'fd00::1', 8006],
  ['fd00::1', 'fd00::1', 8006],
])('splits %s into address %s and port %i', (text, address, port) => {
  expect(splitHostPort(text)).toEqual({ address, port });
});
