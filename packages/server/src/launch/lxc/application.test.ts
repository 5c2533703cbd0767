import { expect, it } from 'vitest';
import { applicationValues, parseVolumes } from './application.ts';

const request = { node: 'pve1', image: 'postgres:17', name: 'db' };

it('turns volumes into mount points that are backed up', () => {
  const volumes = parseVolumes(['/a/:8G', '/b:512M', '/c:1tib', '/d:2', '/e']);
  expect(applicationValues(request, volumes, { storage: 'local', disk: 4 })).toEqual({
    mp0: 'local:8,mp=/a,backup=1',
    mp1: 'local:0.5,mp=/b,backup=1',
    mp2: 'local:1024,mp=/c,backup=1',
    mp3: 'local:2,mp=/d,backup=1',
    mp4: 'local:4,mp=/e,backup=1',
  });
});

it.each([
  '/srv/a,b:/data',
  '/dev/sda:/data',
  '/a:/b:8G',
  'data:/data',
  '/',
  '/a/..',
  '/proc/x',
  '/a,ro=1',
  '/a:0',
  '/a:ro',
  '/a\nb',
])('refuses the volume %j', (text) => expect(() => parseVolumes([text])).toThrow());

it('mounts a file or folder of the node, and sets the user', () => {
  const volumes = parseVolumes(['/srv/a.conf:/etc/a.conf:ro', '/srv/data/:/data']);
  expect(applicationValues({ ...request, user: '33:44' }, volumes, { storage: 'local', disk: 4 })).toEqual({
    mp0: '/srv/a.conf,mp=/etc/a.conf,ro=1',
    mp1: '/srv/data,mp=/data',
    'run-as': '33:44',
  });
});

it('refuses two volumes for one folder', () => {
  expect(() => parseVolumes(['/a:1G', '/a/'])).toThrow();
});

it('keeps the last value of a variable, and starts at boot what always restarts', () => {
  const env = ['A=1', 'B=x=y, z', 'A=2'];
  expect(
    applicationValues({ ...request, env, restart: 'always' }, [], { storage: 'local', disk: 4 }),
  ).toEqual({
    env: 'A=2\0B=x=y, z',
    restart: 'always',
    onboot: true,
  });
});
