import { expect, test, vi } from 'vitest';
import * as password from '../access/auth/password.ts';
import { requireClass } from './documents.ts';
import { previewRoster } from './preview.ts';
import { hashedLogin } from './roster/member.ts';
import { classTestbed, rosterOf } from './testing/class.fixture.ts';

test('keeps the hashed login of a stored member whose name now gives a readable one', async () => {
  vi.spyOn(password, 'hashPassword').mockResolvedValue('hash');
  const { store, services, apply } = await classTestbed([]);
  const login = hashedLogin('Änne Groß');
  await apply('c', { roster: rosterOf(login) });
  const roster = Buffer.from('Name\nÄnne Groß\nBo Weiß\n').toString('base64');
  const { members, leaving } = await previewRoster(store, requireClass(services, 'c'), { roster });
  expect([members.map(({ user }) => user), leaving]).toEqual([[`${login}@pve`, 'bo.weiss@pve'], []]);
});
