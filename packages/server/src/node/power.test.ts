import { expect, test } from 'vitest';
import { assertOwnsMachine } from './power.ts';
import type { Services } from './services.ts';

const nodeAt = (root: string) => ({ paths: { root }, settings: { node: 'pve1' } }) as Services;
const loginSession = '0::/user.slice/user-0.slice/session-1.scope\n';

test('allows the service to restart the machine when its data is in another folder', () => {
  expect(() => assertOwnsMachine(nodeAt('/srv/ryokan'), '0::/system.slice/ryokan.service\n')).not.toThrow();
});

test('outside the service, allows only the node in the default folder to restart the machine', () => {
  expect(() => assertOwnsMachine(nodeAt('/var/lib/ryokan'), loginSession)).not.toThrow();
  expect(() => assertOwnsMachine(nodeAt('/srv/ryokan'), loginSession)).toThrow('shares its machine');
});
