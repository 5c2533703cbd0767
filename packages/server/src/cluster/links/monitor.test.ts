import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Members } from '../members-document.ts';
import { LinkMonitor } from './monitor.ts';

const member = (name: string) => ({ address: `${name}0`, address1: `${name}1`, port: 8006 });
const members = partial<Members>({ nodes: { a: member('a'), b: member('b') } });

test.each([
  ['reports the first link', ['b0', 'b0', 'b0', 'b0'], ['cluster-link0-down'], ['b0']],
  ['reports the unused link', ['b1', 'b1', 'b1'], ['cluster-link1-down'], ['b1']],
  ['ends the finding when the link works again', ['b1', 'b1', 'b1', ''], [], ['b1']],
  ['ignores short interruptions', ['b0', 'b0', '', 'b0'], [], []],
  ['ignores a node that is down', ['b0 b1', 'b0 b1', 'b0 b1'], [], []],
])('the link monitor %s', async (_title, rounds, findings, expectedAborts) => {
  let silent = '';
  const aborted: string[] = [];
  const monitor = new LinkMonitor('a', {
    portState: async (host) => (silent.includes(host) ? 'silent' : 'open'),
    abortConnections: async (host) => void aborted.push(host),
  });
  for (silent of rounds) await monitor.probe(members);
  expect((await monitor.healthCheck.run()).map(({ id }) => id)).toEqual(findings);
  expect(aborted).toEqual(expectedAborts);
});
