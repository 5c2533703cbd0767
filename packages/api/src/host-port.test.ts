import { expect, it } from 'vitest';
import { joinHostPort, splitHostPort } from './host-port.ts';

it.each([
  ['pve1', 'pve1', 8006],
  ['10.0.0.1:443', '10.0.0.1', 443],
  ['[fd00::1]:443', 'fd00::1', 443],
  ['[fd00::1]', 'fd00::1', 8006],
  ['fd00::1', 'fd00::1', 8006],
])('splits %s into address %s and port %i', (text, address, port) => {
  expect(splitHostPort(text)).toEqual({ address, port });
});

it.each([
  ['pve1.example', 8006, 'pve1.example'],
  ['192.0.2.1', 8007, '192.0.2.1:8007'],
  ['2001:db8::1', 8006, '2001:db8::1'],
  ['2001:db8::1', 8007, '[2001:db8::1]:8007'],
])('formats address %s and port %i as %s', (address, port, text) => {
  expect(joinHostPort({ address, port })).toBe(text);
  expect(splitHostPort(text)).toEqual({ address, port });
});
