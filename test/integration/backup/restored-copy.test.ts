/**
 * Tests the identity of a container that is restored beside its original.
 *
 * @module-tag safety
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';

let lab: ContainerLab;
beforeAll(async () => {
  lab = await openContainerLab('brc', {});
});
afterAll(() => lab?.close());

const key = 'etc/ssh/ssh_host_ed25519_key';

async function inFiles(vmid: number, script: string): Promise<string> {
  const root = /'(\/.*)'/.exec((await lab.node.cli('pct', 'mount', String(vmid))).stdout)?.[1] ?? '';
  expect(root).not.toBe('');
  try {
    return (await run('sh', ['-ec', `cd "$0"; ${script}`, root])).stdout;
  } finally {
    await lab.node.cli('pct', 'unmount', String(vmid));
  }
}

test('gives a restored container a new identity only while its original exists', async () => {
  await lab.create(100, { net0: 'name=eth0,bridge=vmbr0,ip=192.0.2.5/24' });
  await inFiles(
    100,
    `mkdir -p etc/ssh; echo old > ${key}; echo 13.0 > etc/debian_version; chown -R --reference=etc etc`,
  );
  await lab.set(100, { ostype: 'debian' });
  const { net0 } = await lab.config(100);
  await lab.node.cli('vzdump', '100', '--storage', 'local');
  const [{ volid }] = await lab.admin.get<[{ volid: string }]>(
    `${lab.node.path}/storage/local/content?content=backup`,
  );

  await lab.node.cli('pct', 'restore', '101', volid);
  const copy = String((await lab.config(101)).net0);
  expect(copy).toContain('link_down=1');
  expect(copy).not.toContain(/hwaddr=[^,]+/.exec(String(net0))?.[0]);
  expect(await inFiles(101, `cat ${key}`)).toContain('PRIVATE KEY');

  await lab.admin.run('DELETE', lab.path(100));
  await lab.node.cli('pct', 'restore', '102', volid);
  expect((await lab.config(102)).net0).toBe(net0);
  expect(await inFiles(102, `cat ${key}`)).toBe('old\n');
}, 120_000);
