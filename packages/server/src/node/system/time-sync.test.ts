import { afterEach, expect, test, vi } from 'vitest';
import { folderWith } from '../../procedures/updates/testing/folder-testbed.ts';
import { timeServices } from './time-sync.ts';

const chrony = timeServices.find(({ name }) => name === 'chrony');

afterEach(() => void vi.unstubAllEnvs());

test.each([
  ['sourcedir /run/chrony-dhcp\nsourcedir /etc/chrony/sources.d\n', true],
  ['confdir /etc/chrony/conf.d\n', true],
  ['server 192.0.2.1 iburst\n', false],
  ['sourcedir /run/chrony-dhcp\n# sourcedir /etc/chrony/sources.d\n', false],
])('knows whether the chrony.conf %j reads the configured servers', (config, isRead) => {
  const etc = folderWith({
    'chrony/chrony.conf': config,
    'chrony/conf.d/local.conf': 'sourcedir /etc/chrony/sources.d\n',
  });
  vi.stubEnv('RYOKAN_ETC', etc);
  expect(chrony?.dropInProblem?.() === undefined).toBe(isRead);
});
