/** Shared setup for the tests of the /access handlers. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Method } from '@ryokan/api/method.ts';
import * as methods from '@ryokan/api/methods/access/access.ts';
import { Ajv } from 'ajv';
import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest';
import { editAccess } from '../../../../access/access-documents.ts';
import { ensureTicketKeys } from '../../../../access/auth/keys.ts';
import { dataPaths } from '../../../../host/paths.ts';
import { type AccessApi, accessApi } from './access-api.fixture.ts';

export const password = 'a cheap password';
/** Hash of `password` with the lowest scrypt cost. */
const cheapHash = '$7$46..../....testsalt$b.9KAbruQKYGHWdBEgTB8pmDwURRsdmXwe8xhZwurdC';

const ajv = new Ajv({ strict: false });

/** Throws if a result does not match the method's declared return schema. */
function assertMatchesReturnSchema(method: Method, result: unknown): void {
  if (!ajv.validate(method.returns, result))
    throw new Error(`${method.id} answers ${JSON.stringify(result)}: ${ajv.errorsText()}`);
}

let folder: string;
let api: AccessApi;
export let store: AccessApi['store'];
export let access: AccessApi['access'];
export let services: AccessApi['services'];
export let table: AccessApi['table'];
export const call: AccessApi['call'] = (...args) => api.call(...args);

/** Registers hooks that give each test of the calling file a new API with the user `ann@pve`. */
export function useAccessApi(): void {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'ryokan-access-api-'));
    await ensureTicketKeys(dataPaths(folder));
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  beforeEach(async () => {
    api = accessApi(folder, assertMatchesReturnSchema);
    ({ store, access, services, table } = api);
    await call('root@pam', methods.userCreate, { userid: 'ann@pve', comment: 'first', groups: '' });
    await editAccess(store, 'test', ({ shadow }) => shadow.set('ann', cheapHash));
  });
  afterEach(() => access.close());
}

export const root = (method: Method, raw: Record<string, unknown> = {}) => call('root@pam', method, raw);
export const ann = (method: Method, raw: Record<string, unknown> = {}) => call('ann@pve', method, raw);
export const grant = (path: string, roles: string, more: Record<string, unknown> = { users: 'ann@pve' }) =>
  root(methods.aclUpdate, { path, roles, ...more });
