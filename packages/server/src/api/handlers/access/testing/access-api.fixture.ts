/** Unit test fixture that runs the /access methods against an in-memory store. */
import type { Method } from '@ryokan/api/method.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import { type AccessService, createAccessService } from '../../../../access/access-service.ts';
import { MemoryStore } from '../../../../config-store/memory-store.ts';
import type { ConfigStore } from '../../../../config-store/store.ts';
import { createLogger } from '../../../../host/log.ts';
import { dataPaths } from '../../../../host/paths.ts';
import type { Services } from '../../../../node/services.ts';
import { testServices } from '../../../../node/testing/services.ts';
import { authorize } from '../../../authorize.ts';
import { createCall } from '../../../call.ts';
import { HandlerTable, Reply } from '../../../handler-table.ts';
import { accessHandlers } from '../access.ts';
import { accessPermissionHandlers } from '../access-explain.ts';
import { accessRealmHandlers } from '../access-realms.ts';
import { sessionHandlers } from '../access-sessions.ts';
import { secondFactorHandlers } from '../access-tfa.ts';
import { accessUserHandlers } from '../access-users.ts';
import { sshKeyHandlers } from '../ssh-keys.ts';

export interface AccessApi {
  readonly store: ConfigStore;
  readonly access: AccessService;
  readonly services: Services;
  readonly table: HandlerTable;
  /** Calls a method the way the dispatcher does. */
  call(user: string, method: Method, raw?: Record<string, unknown>): Promise<unknown>;
}

/**
 * Creates the fixture. `folder` must contain the ticket keys (see `ensureTicketKeys`). `check` is called with
 * each result before it is returned.
 */
export function accessApi(
  folder: string,
  check: (method: Method, result: unknown) => void = () => {},
  store: ConfigStore = new MemoryStore(),
): AccessApi {
  const access = createAccessService({
    store,
    paths: dataPaths(folder),
    log: createLogger('test', 'silent'),
  });
  const clusterLog = { add: () => {} };
  // The handlers under test use only these services.
  const services = testServices({ store, access, clusterLog, settings: { node: 'n1' } });
  const table = new HandlerTable();
  accessHandlers(table, services);
  accessRealmHandlers(table, services);
  accessUserHandlers(table, services);
  accessPermissionHandlers(table, services);
  secondFactorHandlers(table, services);
  sessionHandlers(table, services);
  sshKeyHandlers(table, services);
  return {
    store,
    access,
    services,
    table,
    async call(user, method, raw = {}) {
      const context = createCall(services, { user, remote: '192.0.2.1', source: new AbortController() });
      authorize(method.permission, raw, context, access);
      const params = requireValid(method.params, raw) as Record<string, unknown>;
      const entry = table.get(method.id);
      if (entry?.kind !== 'call') throw new Error(`no handler for ${method.id}`);
      const answer = await entry.handle(params, context);
      const result: unknown = JSON.parse(JSON.stringify(answer instanceof Reply ? answer.data : answer));
      check(method, result);
      return result;
    },
  };
}
