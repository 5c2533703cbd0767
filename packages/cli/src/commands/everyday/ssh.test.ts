import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Session } from '../../session.ts';
import { sharesNetworkWithNode } from './ssh.ts';

test.each([
  ['connects directly if the socket of the node is in this network', '/data', true],
  ['needs the relay if only the socket of another node is in this network', '/var/lib/data', false],
])('%s', (_title, visibleNode, expected) => {
  const sockets = `0000000000000000: 00000002 00000000 00010000 0001 01 4711 ${visibleNode}/run/daemon.sock\n`;
  const session = partial<Session>({ dataDir: '/data/', system: { readText: () => sockets } });
  expect(sharesNetworkWithNode(session)).toBe(expected);
});
