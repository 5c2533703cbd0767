import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { DriverHost } from '../../core/driver.ts';
import { cephFsMount, isMountOf, kernelArguments, resumeMount, suspendMount } from './cephfs-mount.ts';

const properties = { 'fs-name': 'files', subdir: '/iso/' };

it.each([
  ['ceph', '192.0.2.1:6789,[2001:db8::1]:6789:/iso', ['mds_namespace=files'], true],
  ['ceph', '192.0.2.1:6789:/iso', ['mds_namespace=other'], false],
  ['ceph', '192.0.2.1:6789:/', ['mds_namespace=files'], false],
  ['ceph', 'ryokan-fs-a.b@4b5c-11.files=/iso', [], true],
  ['ceph', 'admin@4b5c-11.other=/iso', [], false],
  ['nfs4', '192.0.2.1:/iso', [], false],
  ['fuse.ceph-fuse', 'files:/iso', [], true],
  ['fuse.ceph-fuse', 'other:/iso', [], false],
])('takes the %s mount of %s %j for the storage: %s', (type, source, options, isOwn) => {
  const mount = { type, source, options, root: '/', point: '/mnt/pve/a', isReadOnlyFileSystem: false };
  expect(isMountOf(properties, mount)).toBe(isOwn);
});

it('passes the monitors and the file system to the kernel client, but no key', () => {
  const login = { user: 'backup', configurationPath: '/run/a/ceph.conf' };
  const external = { ...properties, monhost: '192.0.2.1;192.0.2.2', options: 'noatime' };
  expect(kernelArguments(external, login, '/mnt/pve/a')).toEqual([
    '192.0.2.1,192.0.2.2:/iso',
    '/mnt/pve/a',
    '-o',
    'name=backup,conf=/run/a/ceph.conf,mds_namespace=files,mount_timeout=20,recover_session=clean,nosuid,nodev,noatime',
  ]);
});

it('mounts the root of the file system if there is no subdir', () => {
  expect(kernelArguments({}, { user: 'admin', configurationPath: '/c' }, '/mnt/pve/a')[0]).toBe(':/');
});

it('refuses to mount a suspended storage until it is resumed', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ryokan-cephfs-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const host: DriverHost = {
    runFolder: join(folder, 'a'),
    secret: () => undefined,
    exclusive: (_, work) => work(),
  };
  // The forbidden option ends the mount before it contacts Ceph.
  const config = {
    storage: 'a',
    type: 'cephfs',
    properties: { path: join(folder, 'mnt'), options: 'name=x' },
  };
  await suspendMount(config, host);
  await expect(cephFsMount(config, host).mount()).rejects.toThrow('the cluster is shutting down');
  resumeMount(config, host);
  await expect(cephFsMount(config, host).mount()).rejects.toMatchObject({ code: 'parameter' });
});
