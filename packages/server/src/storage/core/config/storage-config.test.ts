import { describe, expect, it } from 'vitest';
import { addStorageType } from '../registry.ts';
import {
  backendId,
  contentOf,
  defaultStorageConfig,
  formatStorageConfig,
  isForNode,
  isOn,
  isShared,
  parseStorageConfig,
  parseStorageConfigStrict,
} from './storage-config.ts';

const text = `dir: local
	path /var/lib/vz
	content iso,vztmpl,backup
	prune-backups keep-last=3,keep-daily=2

# a comment
zfspool: tank
	pool rpool/data
	sparse
	nodes pve1,pve2
	something-new a b  c
`;

describe('storage.cfg', () => {
  it('parses sections, flags and unknown properties', () => {
    const { storages, problems } = parseStorageConfig(text);
    expect(problems).toEqual([]);
    expect(storages.map((config) => [config.type, config.storage])).toEqual([
      ['dir', 'local'],
      ['zfspool', 'tank'],
    ]);
    expect({ ...storages[1]?.properties }).toEqual({
      pool: 'rpool/data',
      sparse: '1',
      nodes: 'pve1,pve2',
      'something-new': 'a b  c',
    });
    expect(isOn(storages[1]?.properties.sparse)).toBe(true);
    expect(isForNode(storages[1]!, 'pve2')).toBe(true);
    expect(isForNode(storages[1]!, 'pve')).toBe(false);
    expect(contentOf(storages[0]!)).toEqual(['iso', 'vztmpl', 'backup']);
    expect(contentOf(storages[1]!, ['images'])).toEqual(['images']);
  });

  it('round-trips through formatting and parsing', () => {
    const once = formatStorageConfig(parseStorageConfig(text).storages);
    expect(once).toContain('\tsomething-new a b  c\n');
    expect(formatStorageConfig(parseStorageConfig(once).storages)).toBe(once);
    expect(parseStorageConfig(once)).toEqual(parseStorageConfig(text));
  });

  it('keeps the valid storages of a corrupt file and refuses to rewrite it', () => {
    const damaged = `${text}\n!!garbage\n\tpath /x\n\ndir: two\n\tpath /two\n\ndir: local\n\tpath /other\n`;
    const { storages, problems } = parseStorageConfig(damaged);
    expect(storages.map((config) => config.storage)).toEqual(['local', 'tank', 'two']);
    expect(storages[0]?.properties.path).toBe('/var/lib/vz');
    expect(problems).toHaveLength(3);
    expect(problems[0]).toMatch(/line 13/);
    expect(() => parseStorageConfigStrict(damaged)).toThrow(/before it is repaired/);
  });

  it('handles property names such as constructor and __proto__ safely', () => {
    const { storages } = parseStorageConfig('dir: xx\n\tpath /x\n\tconstructor 1\n\t__proto__ 1\n');
    expect(storages[0]?.properties.path).toBe('/x');
    expect(storages[0]?.properties.hasOwnProperty).toBeUndefined();
  });

  it('treats a storage as shared if its third-party driver declares it shared', () => {
    const san = { storage: 'disks', type: 'san', properties: {} };
    expect(isShared(san)).toBe(false);
    const facts = { title: 'SAN', content: [], defaultContent: [], required: [], options: [] };
    addStorageType('san', { ...facts, shared: true }, () => {
      throw new Error('never made');
    });
    expect(isShared(san)).toBe(true);
  });

  it('identifies backends independently of the storage name', () => {
    const idOf = (storage: string, type: string, properties: Record<string, string>, node = 'pve1') =>
      backendId({ storage, type, properties }, node);
    const portal = 'san.example.com';
    const disks = idOf('one', 'iscsi', { portal, target: 'iqn.2003-01.org.example:disks' });
    expect(idOf('two', 'iscsi', { portal, target: 'iqn.2003-01.org.example:disks' }, 'pve2')).toBe(disks);
    expect(idOf('one', 'iscsi', { portal, target: 'iqn.2003-01.org.example:more' })).not.toBe(disks);
    const local = idOf('one', 'dir', { path: '/srv' });
    expect(idOf('one', 'dir', { path: '/srv' }, 'pve2')).not.toBe(local);
  });

  it('defines the local storage by default on a new node', () => {
    const { storages, problems } = parseStorageConfig(defaultStorageConfig({ storage: '/data/storage' }));
    expect(problems).toEqual([]);
    expect(storages).toHaveLength(1);
    expect(storages[0]).toMatchObject({ storage: 'local', type: 'dir' });
    expect(storages[0]?.properties.path).toBe('storage');
    expect(contentOf(storages[0]!)).toHaveLength(7);
  });
});
