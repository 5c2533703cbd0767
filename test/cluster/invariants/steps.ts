/** The operator's steps. Each kind chooses its guest and nodes and returns what it is about to do. */
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { Random } from '../../stress/fuzz/random.ts';
import { projectRoot } from '../../support/node/node.ts';
import { sleep, waitFor } from '../../support/node/wait.ts';
import { commandOf, type GuestPlan, guests } from './guests.ts';
import type { Host } from './host.ts';
import type { Site } from './site.ts';

export interface Step {
  readonly detail: string;
  /** The nodes that take part. A fault in the middle of the step prefers them. */
  readonly hosts: readonly Host[];
  /** The step takes its first node out of service, so a fault on another node would cost the quorum. */
  readonly takesNodeOut?: boolean;
  /** The step changes whether guests fail over, so the status from before it does not apply. */
  readonly changesProtection?: boolean;
  /** The guests that the step may stop or restart. */
  readonly restarts?: readonly GuestPlan[];
  /** Must succeed unless a fault interferes. */
  run(): Promise<unknown>;
  /** The operator's follow-up after the fault has healed. It is repeated until it succeeds. */
  finish?(hasSucceeded: boolean): Promise<unknown>;
}

type StepKind = (site: Site, random: Random) => Step;

const containers = guests.filter(({ type }) => type === 'lxc');
const haCommand = (host: Host, ...words: string[]) => host.cli('ha-manager', 'crm-command', ...words);

const waitForHaStatus = (host: Host, pattern: RegExp) =>
  waitFor(
    async () => {
      const rows = await host.get<{ type: string; status: string }[]>('/cluster/ha/status/current');
      return rows.some(({ type, status }) => pattern.test(`${type} ${status}`));
    },
    { timeout: 60, every: 500, what: `the HA status ${pattern}` },
  );

async function migrate(site: Site, guest: GuestPlan, target: Host): Promise<void> {
  const mode = guest.type === 'qemu' ? ['--online', '1', '--with-local-disks', '1'] : ['--restart', '1'];
  await site.hostOf(guest).cli(commandOf(guest), 'migrate', String(guest.vmid), target.name, ...mode);
  const hasArrived = () =>
    site.observer
      .instancesOf(guest)
      .map(({ node }) => node)
      .join() === target.name;
  await waitFor(hasArrived, { timeout: 40, what: `guest ${guest.vmid} on ${target.name}` });
}

async function reboot(host: Host): Promise<void> {
  await host.ryokan('down', '--guests', '--timeout', '10');
  await host.node.cutPower();
}

async function ownerOf(site: Site, { vmid }: GuestPlan): Promise<Host | undefined> {
  const rows = await site.host('pve1').get<{ vmid: number; node: string }[]>('/cluster/resources?type=vm');
  const row = rows.find((candidate) => candidate.vmid === vmid);
  return row && site.host(row.node);
}

async function destroy(site: Site, guest: GuestPlan): Promise<void> {
  const owner = await ownerOf(site, guest);
  if (!owner) return;
  const [command, id] = [commandOf(guest), String(guest.vmid)];
  // The manual names `unlock` as the remedy for an interrupted creation.
  if (/^lock: create/m.test(await owner.cli(command, 'config', id))) await owner.cli(command, 'unlock', id);
  if (site.observer.instancesOf(guest).length > 0) await owner.cli(command, 'stop', id);
  await waitFor(() => site.observer.instancesOf(guest).length === 0, {
    timeout: 30,
    what: `the stop of ${id}`,
  });
  await owner.cli(command, 'destroy', id, '--purge', '1');
}

export const stepKinds: Readonly<Record<string, StepKind>> = {
  migrate(site, random) {
    const guest = random.pick(guests);
    const source = site.hostOf(guest);
    const target = random.pick(site.others(source));
    return {
      detail: `${guest.vmid} from ${source.name} to ${target.name}`,
      hosts: [source, target],
      restarts: guest.type === 'lxc' ? [guest] : [],
      run: () => migrate(site, guest, target),
    };
  },

  'move a disk'(site, random) {
    const guest = random.pick(guests.filter(({ type, replicas }) => type === 'qemu' && replicas === 0));
    const host = site.hostOf(guest);
    const choice = random.below(2);
    return {
      detail: `of ${guest.vmid} on ${host.name}`,
      hosts: [host],
      async run() {
        const { virtio0 } = await host.get<{ virtio0: string }>(
          `/nodes/${host.name}/qemu/${guest.vmid}/config`,
        );
        const storages = ['shared', 'shared2', ...(guest.isHa ? [] : ['local'])];
        const targets = storages.filter((name) => !virtio0.startsWith(`${name}:`));
        const words = ['move', String(guest.vmid), 'virtio0', targets[choice % targets.length] as string];
        await host.cli('qm', 'disk', ...words, '--format', 'raw', '--delete', '1');
      },
    };
  },

  'back up'(site, random) {
    const guest = random.pick(guests);
    const host = site.hostOf(guest);
    const options = ['--storage', 'shared2', '--prune-backups', 'keep-last=1', '--bwlimit', '2048'];
    return {
      detail: `${guest.vmid} on ${host.name}`,
      hosts: [host],
      run: () => host.cli('vzdump', String(guest.vmid), ...options),
    };
  },

  replicate(site, random) {
    const guest = random.pick(guests.filter(({ replicas }) => replicas > 0));
    const host = site.hostOf(guest);
    return {
      detail: `${guest.vmid} from ${host.name}`,
      hosts: [host, ...site.others(host)],
      async run() {
        const jobs = await site.jobsOf(guest, host);
        const targets = new Set(jobs.map(({ target }) => target).filter((target) => target !== host.name));
        if (targets.size !== guest.replicas) throw new Error(`the jobs are ${JSON.stringify(jobs)}`);
        for (const { id } of jobs) await host.cli('pvesr', 'schedule-now', id);
      },
    };
  },

  maintenance(site, random) {
    const host = random.pick(site.hosts);
    const other = random.pick(site.others(host));
    return {
      detail: `of ${host.name}`,
      hosts: [host],
      changesProtection: true,
      restarts: containers,
      async run() {
        await haCommand(other, 'node-maintenance', 'enable', host.name);
        const isDrained = () => site.guestsOn(host).every(({ isHa }) => !isHa);
        await waitFor(isDrained, { timeout: 60, what: `${host.name} without HA guests` });
      },
      async finish() {
        await haCommand(other, 'node-maintenance', 'disable', host.name);
        // Give the manager time to begin moving the guests back, so that the round waits for that too.
        await sleep(5000);
      },
    };
  },

  'disarm and arm'(site, random) {
    const host = random.pick(site.hosts);
    const mode = random.pick(['freeze', 'ignore']);
    // While HA ignores a guest, the operator can move it without the manager's knowledge.
    const guest = random.pick(guests.filter(({ type, isHa }) => type === 'qemu' && isHa));
    const target = random.pick(site.others(site.hostOf(guest)));
    return {
      detail: mode === 'ignore' ? `ignore, ${guest.vmid} to ${target.name}` : mode,
      hosts: site.hosts,
      changesProtection: true,
      async run() {
        await haCommand(host, 'disarm-ha', mode);
        await waitForHaStatus(host, /^fencing disarmed/);
        if (mode === 'ignore') await migrate(site, guest, target);
        await haCommand(host, 'arm-ha');
      },
      finish: async (hasSucceeded) => hasSucceeded || (await haCommand(host, 'arm-ha')),
    };
  },

  'network apply'(site, random) {
    const host = random.pick(site.hosts);
    const path = `/nodes/${host.name}/network`;
    return {
      detail: `on ${host.name}`,
      hosts: site.hosts,
      changesProtection: true,
      async run() {
        await host.cli('pvesh', 'set', `${path}/vmbr0`, '--type', 'bridge', '--comments', `at ${Date.now()}`);
        await host.applyNetwork();
      },
    };
  },

  reboot(site, random) {
    const host = random.pick(site.hosts);
    return {
      detail: host.name,
      hosts: [host],
      takesNodeOut: true,
      changesProtection: true,
      restarts: site.guestsOn(host),
      run: () => reboot(host),
    };
  },

  'leave and rejoin'(site, random) {
    const host = random.pick(site.hosts);
    const member = random.pick(site.others(host));
    return {
      detail: host.name,
      hosts: [host],
      takesNodeOut: true,
      changesProtection: true,
      restarts: site.guestsOn(host).filter(({ type }) => type === 'lxc'),
      async run() {
        for (const guest of site.guestsOn(host)) await migrate(site, guest, member);
        await host.cli('pvecm', 'leave');
        await host.node.join(member.node);
      },
      async finish() {
        const { state } = await host.get<{ state: string }>('/cluster/config/standing');
        if (state !== 'member') await host.node.join(member.node, '--force', '1');
      },
    };
  },

  /** The backup is older than a migration, so it names the wrong node for one guest. */
  'restore the configuration'(site, random) {
    const host = random.pick(site.hosts);
    const guest = random.pick(guests.filter(({ type }) => type === 'qemu'));
    const target = random.pick(site.others(site.hostOf(guest)));
    const backup = join(site.folder, 'config-backup.db');
    return {
      detail: `on ${host.name}, after moving ${guest.vmid} to ${target.name}`,
      hosts: [host],
      takesNodeOut: true,
      changesProtection: true,
      async run() {
        await run('sqlite3', [join(host.node.data, 'config.db'), '.backup config-backup.db'], {
          cwd: site.folder,
        });
        await migrate(site, guest, target);
        await host.ryokan('down');
        await host.ryokan('restore-config', backup, '--cluster');
      },
    };
  },

  'destroy and reuse the VMID'(site, random) {
    const guest = random.pick(guests);
    const [owner, next] = [site.hostOf(guest), random.pick(site.hosts)];
    const replace = async () => {
      await destroy(site, guest);
      site.observer.resetLedger(guest);
      await site.createGuest(guest, next);
    };
    return {
      detail: `${guest.vmid}, from ${owner.name} to ${next.name}`,
      hosts: [owner, next],
      changesProtection: true,
      restarts: [guest],
      run: replace,
      finish: async (hasSucceeded) => hasSucceeded || (await replace()),
    };
  },
};

/** Restarts a node of an earlier release on the current one. */
export const upgradeStep = (host: Host): Step => ({
  detail: host.name,
  hosts: [host],
  takesNodeOut: true,
  changesProtection: true,
  async run() {
    host.checkout = projectRoot;
    await host.ryokan('down');
  },
});
