import { describe, expect, it } from 'vitest';
import type { Resource } from '../api/rows.ts';
import { currentIndex, groupedRows, type TreeOptions, treeRows, typeahead } from './tree-rows.ts';

const vm = (vmid: number, node: string, name: string, tags?: string): Resource => ({
  id: `qemu/${vmid}`,
  type: 'qemu',
  vmid,
  node,
  name,
  status: 'running',
  ...(tags ? { tags } : {}),
});
const node = (name: string): Resource => ({ id: `node/${name}`, type: 'node', node: name, status: 'online' });
const resources: Resource[] = [
  vm(1000, 'b', 'web'),
  node('b'),
  node('a'),
  vm(200, 'a', 'db', 'prod;eu'),
  { id: 'storage/a/local', type: 'storage', node: 'a', storage: 'local', status: 'available' },
  vm(101, 'a', 'mail'),
];
const options = (rest: Partial<TreeOptions> = {}): TreeOptions => ({
  rootLabel: 'Datacenter',
  collapsed: new Set(),
  filter: '',
  ...rest,
});
const labels = (rest?: Partial<TreeOptions>) => treeRows(resources, options(rest)).map((row) => row.label);

describe('groupedRows', () => {
  it('lists a guest under each of its tags, and guests without tags last', () => {
    const rows = groupedRows(resources, 'tag', 'None', options());
    expect(rows.slice(1).map((row) => row.resource?.vmid ?? row.label)).toEqual([
      'eu',
      200,
      'prod',
      200,
      'None',
      101,
      1000,
    ]);
    expect(new Set(rows.map(({ key }) => key)).size).toBe(rows.length);
    expect(currentIndex(rows, '/datacenter/search', '?tag=prod')).toBe(3);
  });
  it('lists empty pools, and pools that are known only from their guests, in natural order', () => {
    const all: Resource[] = [
      { id: '/pool/s10', type: 'pool', pool: 's10' },
      { ...vm(100, 'a', 'web'), pool: 's2' },
    ];
    const shown = (filter: string) =>
      groupedRows(all, 'pool', '', options({ filter })).map(({ label }) => label);
    expect(shown('')).toEqual(['Datacenter', 's2', 'VM 100 (web)', 's10']);
    expect(shown('web')).toEqual(['Datacenter', 's2', 'VM 100 (web)']);
  });
});

describe('treeRows', () => {
  it.each(['経理', 'さーばー', 'ＫＥＩＲＩ'])('finds a guest with a display name by %s', (filter) => {
    const all = [...resources, { ...vm(300, 'a', 'keiri'), 'display-name': '経理サーバ' }];
    expect(treeRows(all, options({ filter })).slice(2)).toMatchObject([{ label: 'VM 300 (経理サーバ)' }]);
  });
  it('sorts nodes by name and lists guests by VMID before storages', () => {
    expect(labels()).toEqual([
      'Datacenter',
      'a',
      'VM 101 (mail)',
      'VM 200 (db)',
      'local',
      'b',
      'VM 1000 (web)',
    ]);
  });
  it('lists a guest whose node has left the cluster below the datacenter', () => {
    const all = [vm(300, 'gone', 'old'), ...resources];
    const stray = { label: 'VM 300 (old)', level: 2, position: 3, setSize: 3, hasNoNode: true };
    expect(treeRows(all, options()).at(-1)).toMatchObject(stray);
    expect(treeRows(all, options({ filter: 'old' }))).toHaveLength(2);
    expect(treeRows(all, options({ filter: 'mail' }))).toHaveLength(3);
  });
  it('sets the ARIA level, position and set size of each row', () => {
    const rows = treeRows(resources, options());
    expect(rows.map((row) => `${row.level}:${row.position}/${row.setSize}`)).toEqual([
      '1:1/1',
      '2:1/2',
      '3:1/3',
      '3:2/3',
      '3:3/3',
      '2:2/2',
      '3:1/1',
    ]);
  });
  it('hides the children of collapsed rows', () => {
    expect(labels({ collapsed: new Set(['node/a']) })).toEqual(['Datacenter', 'a', 'b', 'VM 1000 (web)']);
    expect(labels({ collapsed: new Set(['datacenter']) })).toEqual(['Datacenter']);
  });
  it('filters by name, VMID and tag, expands matching rows and shows all children of a matching node', () => {
    expect(labels({ filter: 'PROD', collapsed: new Set(['node/a']) })).toEqual([
      'Datacenter',
      'a',
      'VM 200 (db)',
    ]);
    expect(labels({ filter: '1000' })).toEqual(['Datacenter', 'b', 'VM 1000 (web)']);
    expect(labels({ filter: 'nothing' })).toEqual(['Datacenter']);
    expect(labels({ filter: 'b' })).toEqual(['Datacenter', 'a', 'VM 200 (db)', 'b', 'VM 1000 (web)']);
  });
  it('builds the rows for 10,000 guests in under 200 ms', () => {
    const many = [node('a'), ...Array.from({ length: 10_000 }, (_, i) => vm(20_000 - i, 'a', `vm-${i}`))];
    // Use the fastest of several runs so that a busy machine does not fail the test.
    const times = Array.from({ length: 5 }, () => {
      const start = performance.now();
      expect(treeRows(many, options())).toHaveLength(10_002);
      return performance.now() - start;
    });
    expect(Math.min(...times)).toBeLessThan(200);
  });
});

describe('a shared storage', () => {
  const nfs = (node: string, status: string): Resource => ({
    id: `storage/${node}/nfs`,
    type: 'storage',
    node,
    storage: 'nfs',
    shared: 1,
    status,
  });
  const offline: Resource = { ...node('0'), status: 'offline' };
  const all = [...resources, offline, nfs('0', 'available'), nfs('a', 'unknown'), nfs('b', 'available')];
  const rows = treeRows(all, options());
  it('is listed once, opens on a node that can use it, and names the online nodes that cannot', () => {
    expect(rows.filter((row) => row.label === 'nfs')).toMatchObject([
      { level: 2, position: 4, setSize: 4, path: '/storage/b/nfs', failingOn: ['a'] },
    ]);
  });
  it('is selected on its page on any node', () => {
    expect(rows[currentIndex(rows, '/storage/a/nfs/backup')]?.label).toBe('nfs');
  });
  it('is found by the filter', () => {
    expect(treeRows(all, options({ filter: 'nfs' })).map((row) => row.label)).toEqual(['Datacenter', 'nfs']);
  });
});

describe('typeahead', () => {
  const rows = treeRows(resources, options());
  it('matches by VMID or name, wraps around, and stays on the current row without a match', () => {
    expect(rows[typeahead(rows, 0, 'd')]?.label).toBe('VM 200 (db)');
    expect(rows[typeahead(rows, 0, '10')]?.label).toBe('VM 101 (mail)');
    expect(rows[typeahead(rows, 6, 'm')]?.label).toBe('VM 101 (mail)');
    expect(typeahead(rows, 3, 'zzz')).toBe(3);
  });
});
