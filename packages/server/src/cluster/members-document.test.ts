import { describe, expect, it } from 'vitest';
import { isNextVoter, type Member, type Members, votersOf } from './members-document.ts';

describe('etcd voters', () => {
  const member = (id: number): Member => ({
    id,
    address: `192.0.2.${id}`,
    port: 8006,
    fingerprint: '',
    publicKey: '',
  });
  const cluster = (count: number, more: Partial<Members> = {}): Members => ({
    name: 'test',
    version: 1,
    nodes: Object.fromEntries(Array.from({ length: count }, (_, i) => [`pve${i + 1}`, member(i + 1)])),
    ...more,
  });
  const witness = { ...member(99), name: 'nas' };

  it.each([
    [1, ['pve1']],
    [2, ['pve1']],
    [3, ['pve1', 'pve2', 'pve3']],
    [4, ['pve1', 'pve2', 'pve3']],
    [7, ['pve1', 'pve2', 'pve3', 'pve4', 'pve5']],
  ])('selects an odd number of voters from %i nodes', (count, voters) => {
    expect(votersOf(cluster(count))).toEqual(voters);
  });

  it('adds the witness only when the number of nodes is even', () => {
    expect(votersOf(cluster(2, { witness }))).toEqual(['pve1', 'pve2', 'nas']);
    expect(votersOf(cluster(3, { witness }))).toEqual(['pve1', 'pve2', 'pve3']);
    expect(votersOf(cluster(4, { witness }))).toEqual(['pve1', 'pve2', 'pve3', 'pve4', 'nas']);
  });

  it('promotes nodes in the order in which they joined', () => {
    const etcd = (...names: string[]) => names.map((name) => ({ name }));
    expect(isNextVoter('pve3', cluster(3), etcd('pve1'))).toBe(false);
    expect(isNextVoter('pve2', cluster(3), etcd('pve1'))).toBe(true);
    expect(isNextVoter('pve3', cluster(3), etcd('pve1', 'pve2'))).toBe(true);
    expect(isNextVoter('nas', cluster(2, { witness }), etcd('pve1'))).toBe(false);
  });

  it('moves the vote of a leaving node to another node', () => {
    const { nodes, ...rest } = cluster(2);
    const leaving = { ...nodes, pve1: { ...member(1), leaving: 'left' as const } };
    expect(votersOf({ ...rest, nodes: leaving })).toEqual(['pve2']);
  });
});
