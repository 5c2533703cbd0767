import { expect, test } from 'vitest';
import { everyNodeHas, hasFeature, ownFeatures } from './features.ts';
import type { Member, Members } from './members-document.ts';

const node: Member = { id: 1, address: '10.0.0.1', port: 8006, fingerprint: '', publicKey: '' };
const cluster = (...nodes: Member[]): Members => ({
  name: 'home',
  version: 1,
  nodes: Object.fromEntries(nodes.map((member, index) => [`pve${index}`, member])),
});

test('a feature is available only when every node lists it', () => {
  const upgraded = { ...node, features: ownFeatures };
  expect(hasFeature(upgraded, 'news')).toBe(true);
  expect(everyNodeHas(cluster(upgraded, node), 'news')).toBe(false);
  expect(everyNodeHas(cluster(upgraded, { ...node, features: [...ownFeatures, 'later'] }), 'news')).toBe(
    true,
  );
});
