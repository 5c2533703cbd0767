import '@ryokan/api/methods/index.ts';
import { allMethods } from '@ryokan/api/method.ts';
import { describe, expect, it } from 'vitest';
import { localCommands } from './commands/local-commands.ts';
import { methodsAt, paramKey, paramsOf } from './manifest.ts';
import { buildCliManifest } from './manifest-build.ts';
import { testManifest } from './test-support.ts';

describe('CLI manifest', () => {
  const { manifest, help } = testManifest();
  const create = manifest.methods.find((method) => method.command === 'qm create');

  it('stores numbered parameters such as net0 and net1 as one parameter with a count', () => {
    if (!create) throw new Error('qm create is missing');
    const params = paramsOf(manifest, create);
    expect(Object.keys(params)).toEqual([
      'node',
      'vmid',
      'memory',
      'onboot',
      'tags',
      'cipassword',
      'sshkeys',
      'net[n]',
    ]);
    expect(params['net[n]']).toEqual({ type: 'string', family: 4 });
    expect(paramKey(params, 'net3')).toBe('net[n]');
    expect(paramKey(params, 'toString')).toBeUndefined();
  });

  it('deduplicates identical parameter definitions', () => {
    const vmids = manifest.methods.flatMap((method) => ('vmid' in method.params ? [method.params.vmid] : []));
    expect(vmids.length).toBeGreaterThan(3);
    expect(new Set(vmids).size).toBe(1);
  });

  it('stores help texts separately from the manifest', () => {
    expect(help.methods[manifest.methods.findIndex(({ id }) => id === create?.id)]).toBe(
      'Creates a virtual machine.',
    );
    expect(help.defs[create?.params['net[n]'] ?? -1]).toEqual({
      description: 'A network device.',
      synopsis: '[model=]<virtio|e1000> [,bridge=<bridge-id>] [,firewall=<1|0>]',
    });
    expect(JSON.stringify(manifest)).not.toContain('Memory in MiB');
  });
});

describe('methodsAt', () => {
  const { manifest } = testManifest();
  const at = (path: string) => methodsAt(manifest, path).map((match) => [match.method.id, match.values]);

  it('returns the method for each verb of a path', () => {
    expect(at('/nodes/pve1/qemu/100/config/')).toEqual([
      ['qemu.config.get', { node: 'pve1', vmid: '100' }],
      ['qemu.config.set', { node: 'pve1', vmid: '100' }],
    ]);
    expect(at('nodes//pve1/nothing')).toEqual([]);
  });

  it('treats the rest of the path as the volume, including slashes', () => {
    expect(at('/nodes/pve1/storage/local/content/local:iso/a.iso')).toEqual([
      ['storage.free', { node: 'pve1', storage: 'local', volume: 'local:iso/a.iso' }],
    ]);
  });
});

describe('manifest of the real registry', () => {
  const methods = allMethods();
  const { manifest, help } = buildCliManifest(methods, '0');

  it('contains every method', () => {
    expect(manifest.methods.map((method) => method.id)).toEqual(methods.map((method) => method.id));
    expect(help.methods).toHaveLength(methods.length);
    expect(help.defs).toHaveLength(manifest.defs.length);
  });

  it('refers only to existing parameters and result fields in args and columns', () => {
    for (const method of manifest.methods) {
      for (const name of method.args ?? []) {
        expect(paramKey(paramsOf(manifest, method), name), `${method.id}: <${name}>`).toBe(name);
      }
      const fields = method.result.fields?.map((field) => field.name);
      if (fields) for (const column of method.columns ?? []) expect(fields, method.id).toContain(column);
    }
  });

  it('has no duplicate command names or aliases', () => {
    const words = manifest.methods.flatMap((method) =>
      method.command ? [method.command, ...(method.aliases ?? [])] : [],
    );
    expect(words.filter((name, i) => words.indexOf(name) !== i)).toEqual([]);
    const own = localCommands.map((command) => command.spec.words).filter((name) => name !== 'pveversion');
    expect(own.filter((name) => words.includes(name))).toEqual([]);
  });

  it('stays below 450 kB so that it loads quickly', () => {
    expect(JSON.stringify(manifest).length).toBeLessThan(450_000);
  });
});
