/**
 * Checks that the dry run of every mutating method does more than validate permissions and parameters.
 * Exceptions are listed here with a reason.
 */
import { expect, test } from 'vitest';
import { administrationHandlers } from '../daemon/administration.ts';
import { sharedHandlers } from '../daemon/composition.ts';
import { type Entry, HandlerTable } from './handler-table.ts';
import { standbyHandlers } from './handlers/backup/standby.ts';
import { daemonHandlers } from './handlers/index.ts';

/** A stub for any object. Registering handlers only creates closures, so the services are never used. */
const anything: unknown = new Proxy(() => {}, {
  get: (_target, key) => (key === Symbol.toPrimitive ? () => '' : anything),
  apply: () => anything,
  construct: () => anything as object,
});

const login = 'a login is what it gives: there is nothing to try out but the login itself';

const joining = 'a step of a join, which the joining node makes; POST /cluster/config/join can be tried out';

const following = 'a step of a restore, which the node makes that was restored';

const exceptions: Readonly<Record<string, string>> = {
  'cluster.config.admission': joining,
  'cluster.config.follow': following,
  'cluster.config.join-token': joining,
  'cluster.config.nodes.add': joining,
  'cluster.config.preview': joining,
  'cluster.notifications.test': 'changes nothing: it is a trial itself',
  'cluster.config.join-check': 'changes nothing: it is the trial of a join',
  'import.plan': 'changes nothing: it is the preview of an import',
  'lxc.arrival.sent': 'nodes tell each other how far a migration is',
  'qemu.arrival.connections': 'nodes tell each other what a guest is connected with',
  'qemu.arrival.sent': 'nodes tell each other how far a migration is',
  'nodes.replication.remove': 'nodes tell each other that a copy is no longer needed',
  'nodes.leaveHa': 'the node calls it when its machine ends',
  'nodes.firewall.keep': 'confirms what is on trial already',
  'access.login': login,
  'access.loginLinkCreate': login,
  'access.loginLinkRedeem': login,
  'access.openidAuthUrl': login,
  'access.openidLogin': login,
  'access.sessionRenew': login,
  'access.checkConsoleTicket': 'changes nothing: it asks whether a ticket is good',
};

const supportsDryRun = (entry: Entry): boolean =>
  entry.kind === 'task'
    ? entry.handler.check !== undefined || entry.handler.plan !== undefined
    : entry.method.dryRun === 'documents' || entry.plan !== undefined;

test('every mutating method supports dry runs, apart from the listed exceptions', () => {
  const table = new HandlerTable();
  const services = anything as Parameters<typeof daemonHandlers>[1];
  sharedHandlers(table, services);
  standbyHandlers(table, services);
  administrationHandlers(table, services);
  daemonHandlers(table, services);
  const mutating = table
    .all()
    .filter(({ method }) => method.verb !== 'GET' && !('dry-run' in method.params.properties));
  expect(mutating.length).toBeGreaterThan(150);
  const unsupported = mutating.filter((entry) => !supportsDryRun(entry)).map(({ method }) => method.id);
  expect(unsupported.sort()).toEqual(Object.keys(exceptions).sort());
});
