import { expect, it } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { dataPaths } from '../host/paths.ts';
import { haPaths } from './configuration.ts';
import { assertHibernationLasts } from './kept-running.ts';

it('refuses to hibernate only a VM that HA would start again', async () => {
  const services = { store: new MemoryStore(), paths: dataPaths('/nonexistent') };
  await services.store.commit(
    [],
    [
      { path: haPaths.resources, text: 'vm: 100\n\nvm: 101\n\tstate ignored\n' },
      { path: haPaths.managerStatus, text: '{"service_status":{}}' },
    ],
  );
  expect(() => assertHibernationLasts(services, 100)).toThrow('HA would start it again');
  for (const vmid of [101, 102]) expect(() => assertHibernationLasts(services, vmid)).not.toThrow();
});
