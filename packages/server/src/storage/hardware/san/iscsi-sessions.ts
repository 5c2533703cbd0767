/** Keeps this node logged in to an iSCSI target through all of its portals, with open-iscsi. */

import { lookup } from 'node:dns/promises';
import { readTextIfPresent } from '../../../host/files.ts';
import { runTool } from '../../../host/process/tools.ts';
import { deadline } from '../../../util/deadline.ts';
import { waitForUdev } from '../../tools/udev.ts';
import { isDue, reachable, splitPortal } from './portals.ts';

const commandTimeout = deadline(30_000, 'load');
/** Exit codes of iscsiadm(8). */
const exitCodes = { sessionExists: 15, nothingFound: 21 };
/** While a session exists, these steps run at most once per interval for all processes of the node. */
const intervalsMs = { discovery: 60_000, rescan: 10_000 };

export class IscsiSessions {
  constructor(
    private readonly target: string,
    private readonly portal: string,
    private readonly runFolder: string,
  ) {}

  /** Logs in and finds new or resized LUNs. Rejects only if no portal accepts the login. */
  async connect(mayAddPaths = true): Promise<void> {
    const sessions = await this.sessions();
    const mayDiscover = (mayAddPaths && (await this.isDue('discovery'))) || sessions.length === 0;
    const hasLoggedIn = mayDiscover && (await this.logIn(sessions.map(({ portal }) => portal)));
    const mayRescan = sessions.length > 0 && (await this.isDue('rescan'));
    for (const { id } of mayRescan ? sessions : []) {
      // A rescan of a broken session blocks until the session recovers or times out.
      if (readTextIfPresent(`/sys/class/iscsi_session/session${id}/state`)?.trim() === 'FAILED') continue;
      await iscsiadm(['--mode', 'session', '--sid', id, '--rescan']).catch(() => {});
    }
    if (hasLoggedIn || mayRescan) await waitForUdev();
  }

  async disconnect(): Promise<void> {
    if ((await this.sessions()).length > 0)
      await iscsiadm(['--mode', 'node', '--targetname', this.target, '--logout']);
  }

  /** Logs in through each reachable portal that has no session. Returns false if there was none to try. */
  private async logIn(connected: readonly string[]): Promise<boolean> {
    // The records also name the other portals when the configured one is down.
    const recorded = this.portalsIn(await iscsiadm(['--mode', 'node'], exitCodes.nothingFound));
    const known = await reachable([this.portal, ...recorded]);
    const portals = await reachable([...known, ...(await this.discover(known))]);
    const addresses = new Set((await Promise.all(connected.map(addressesOf))).flat());
    const missing: string[] = [];
    // A host name and its address are the same portal. A record comes first, because it may hold credentials.
    for (const portal of portals.sort(
      (a, b) => Number(recorded.includes(b)) - Number(recorded.includes(a)),
    )) {
      const own = await addressesOf(portal);
      if (!own.some((address) => addresses.has(address))) missing.push(portal);
      for (const address of own) addresses.add(address);
    }
    // If nothing is reachable, let iscsiadm report the reason.
    if (connected.length === 0 && missing.length === 0) missing.push(this.portal);
    const errors: unknown[] = [];
    for (const portal of missing)
      await this.logInAt(portal, recorded.includes(portal)).catch((error: unknown) => errors.push(error));
    if (errors.length > 0 && (await this.sessions()).length === 0) throw errors[0];
    return missing.length > 0;
  }

  private async logInAt(portal: string, hasRecord: boolean): Promise<void> {
    const record = ['--mode', 'node', '--targetname', this.target, '--portal', portal];
    // `--op new` would reset the administrator's settings in an existing record.
    if (!hasRecord) await iscsiadm([...record, '--op', 'new']);
    await iscsiadm([...record, '--login'], exitCodes.sessionExists);
  }

  /** Returns the portals that the target announces. Some targets do not allow discovery. */
  private async discover(portals: readonly string[]): Promise<string[]> {
    for (const portal of portals) {
      // By default, a discovery rewrites the records of all targets of the portal.
      const args = [
        '--mode',
        'discovery',
        '--type',
        'sendtargets',
        '--portal',
        portal,
        '--op',
        'nonpersistent',
      ];
      const found = this.portalsIn(await iscsiadm(args).catch(() => ''));
      if (found.length > 0) return found;
    }
    return [];
  }

  /** Parses lines such as `192.0.2.1:3260,1 iqn.2003-01.org.example:disks`. */
  private portalsIn(text: string): string[] {
    return [...text.matchAll(/^(\S+:\d+),-?\d+ (\S+)/gm)].flatMap(([, portal = '', target]) =>
      target === this.target ? [portal] : [],
    );
  }

  /** Parses lines such as `tcp: [3] 192.0.2.1:3260,1 iqn.2003-01.org.example:disks (non-flash)`. */
  private async sessions(): Promise<{ readonly id: string; readonly portal: string }[]> {
    const text = await iscsiadm(['--mode', 'session'], exitCodes.nothingFound);
    return [...text.matchAll(/^\S+ \[(\d+)\] (\S+:\d+),-?\d+ (\S+)/gm)].flatMap(
      ([, id = '', portal = '', target]) => (target === this.target ? [{ id, portal }] : []),
    );
  }

  private isDue(step: keyof typeof intervalsMs): Promise<boolean> {
    return isDue(this.runFolder, step, intervalsMs[step]);
  }
}

async function iscsiadm(args: readonly string[], ...otherOkCodes: readonly number[]): Promise<string> {
  return (
    await runTool('iscsiadm', args, {
      timeout: commandTimeout,
      okCodes: [0, ...otherOkCodes],
    })
  ).stdout;
}

async function addressesOf(portal: string): Promise<string[]> {
  const { host, port } = splitPortal(portal);
  const found = await lookup(host, { all: true }).catch(() => [{ address: host }]);
  return found.map(({ address }) => `${address} ${port}`);
}
