import { expect, it } from 'vitest';
import { parsePublishedPort } from './ports.ts';

it.each([
  ['80', { guestPort: 80, port: undefined, proto: 'tcp', count: 1 }],
  ['8080:80', { guestPort: 80, port: 8080 }],
  ['6000-6002:5000-5002/udp', { guestPort: 5000, port: 6000, proto: 'udp', count: 3 }],
  ['192.0.2.5::53', { guestPort: 53, port: undefined, nodeAddress: '192.0.2.5' }],
  ['0.0.0.0:80:80', { port: 80, nodeAddress: undefined }],
])('reads the published port %s', (text, expected) =>
  expect(parsePublishedPort(text)).toMatchObject(expected),
);

it.each(['', '0', '70000:80', '80-81:80', '80/sctp', 'http'])('refuses the published port %j', (text) =>
  expect(() => parsePublishedPort(text)).toThrow(),
);
