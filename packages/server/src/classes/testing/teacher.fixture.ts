import { editAccess } from '../../access/access-documents.ts';
import { aclNode } from '../../access/user-config.ts';
import { createUser } from '../../access/users.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { delegatePool } from '../ceiling.ts';
import type { ClassRequest } from '../change.ts';
import { requireClass } from '../documents.ts';
import { loginsCsv } from '../report.ts';
import { classTestbed, root, rosterOf } from './class.fixture.ts';

export const sato = 'sato@pve';
export const poolid = 'school/c';

export async function setUpTeacher() {
  const bed = await classTestbed(['eve@pve']);
  const { store, services } = bed;
  await createUser(store, sato, {}, root);
  await registerGuest(store, 'qemu', 'pve1', 901, 'template: 1\n', root);
  const grant = (path: string, user: string, role: string) =>
    editAccess(store, root, ({ config }) => aclNode(config, path).users.set(user, new Map([[role, true]])));
  await grant('/vms/900', sato, 'PVETemplateUser');
  await grant('/sdn/zones/localnetwork/vmbr0/5', sato, 'PVESDNUser');
  const ceiling = { members: 3, guests: 3, end: 4_000_000_000 };
  await delegatePool(services, { poolid: 'school', teacher: sato, storage: 'local', ...ceiling }, root);
  const teach = (request: Partial<ClassRequest>, pool = poolid) => bed.apply(pool, request, sato);
  const create = () =>
    teach({ roster: rosterOf('ann', 'bob'), image: ['900'], 'allow-create': true, guests: 2 });
  const target = () => requireClass(services, poolid);
  const logins = () => loginsCsv(services, target(), undefined, { host: 'node', language: 'en' });
  return { ...bed, grant, teach, create, target, logins };
}
