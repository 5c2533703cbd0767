/** The faults that hit one node of the cluster. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import type { Random } from '../../stress/fuzz/random.ts';
import type { Victim } from '../faults.ts';
import type { Host } from './host.ts';
import type { Site } from './site.ts';

export interface Fault {
  readonly detail?: string;
  readonly durationSeconds: number;
  /** The node is lost for so long that its protected guests must start elsewhere. */
  readonly mustFailOver?: boolean;
  /** The node keeps sending heartbeats, so its own guests must keep running too. */
  readonly sparesGuests?: boolean;
  /** No guest may even be frozen. */
  readonly isUnnoticed?: boolean;
  /** All guests restart, but none may lose a write. */
  readonly restartsAll?: boolean;
  inject(): Promise<unknown>;
  heal(): Promise<unknown>;
}

export type FaultKind = (victim: Host, site: Site, random: Random) => Fault;

export const faultKinds: Readonly<Record<string, FaultKind>> = {
  'power loss': ({ node }) => ({
    durationSeconds: 0,
    mustFailOver: true,
    inject: () => node.cutPower(),
    heal: async () => {},
  }),

  'short power loss': ({ node }, _site, random) => ({
    durationSeconds: random.below(16),
    inject: () => node.cutPower(),
    heal: async () => {},
  }),

  partition: (victim, site) => ({
    durationSeconds: 0,
    mustFailOver: true,
    inject: () => cutOff(victim, site),
    heal: () => reconnect(site),
  }),

  'short partition': (victim, site, random) => ({
    durationSeconds: 2 + random.below(16),
    inject: () => cutOff(victim, site),
    heal: () => reconnect(site),
  }),

  'frozen daemon': (victim, _site, random) => ({
    durationSeconds: 5 + random.below(25),
    inject: async () => victim.send('SIGSTOP', 'daemon'),
    heal: async () => victim.send('SIGCONT', 'daemon'),
  }),

  'killed daemon': (victim, _site, random) => ({
    durationSeconds: random.below(10),
    sparesGuests: true,
    inject: async () => victim.send('SIGKILL', 'daemon'),
    heal: async () => {},
  }),

  'slow disk': (victim, _site, random) => slowDisk(victim, 500 + 100 * random.below(16)),

  'clock jump': (victim, _site, random) => {
    const seconds = random.pick([-172_800, -7200, 7200, 172_800]);
    return {
      detail: `${seconds} s`,
      durationSeconds: 5 + random.below(20),
      sparesGuests: true,
      inject: async () => victim.setClockOffset(seconds),
      heal: async () => victim.setClockOffset(0),
    };
  },

  'expiring certificate': (victim, site) => ({
    durationSeconds: 15,
    sparesGuests: true,
    inject: () => shortenCertificate(victim, site, 10),
    heal: async () => {},
  }),
};

/** The other nodes drop the packets too, so that the partition outlasts a reboot of the victim. */
export async function cutOff(victim: Host, site: Site): Promise<void> {
  const others = site.others(victim);
  await Promise.all(others.map((other) => other.dropTrafficFrom([victim])));
  await victim.dropTrafficFrom(others).catch(ignoreIfOff(victim));
}

export async function reconnect(site: Site): Promise<void> {
  await Promise.all(site.hosts.map((host) => host.restoreTraffic().catch(ignoreIfOff(host))));
}

const ignoreIfOff = (host: Host) => (error: unknown) => {
  if (host.node.isOn) throw error;
};

/** Delays every sync of the node's etcd. */
export function slowDisk(victim: Victim, delayMs: number): Fault {
  let stop = async () => {};
  return {
    detail: `${delayMs} ms`,
    durationSeconds: 30,
    sparesGuests: true,
    async inject() {
      const [pid] = victim.processes('etcd');
      // etcd does not run while its node is rebooting or leaving.
      if (pid === undefined) return;
      const calls = ['-e', 'trace=fdatasync,fsync', '-e', `inject=fdatasync,fsync:delay_exit=${delayMs}ms`];
      const tracer = spawn('strace', ['-f', '-qq', '-o', '/dev/null', ...calls, '-p', String(pid)], {
        stdio: 'ignore',
      });
      const exit = once(tracer, 'exit');
      stop = async () => {
        tracer.kill();
        await exit;
      };
    },
    heal: () => stop(),
  };
}

/** Reissues the node's API certificate so that it is due for renewal, 30 days before its end, in `seconds`. */
async function shortenCertificate({ node }: Host, site: Site, seconds: number): Promise<void> {
  const pki = (name: string) => join(node.data, 'pki', name);
  const cwd = mkdtempSync(join(site.folder, 'ca-'));
  const config = ['[ca]', 'default_ca=a', '[a]', 'database=index', 'new_certs_dir=.', 'rand_serial=yes'];
  config.push('default_md=sha256', 'policy=p', 'copy_extensions=copy', '[p]');
  // The node recognizes its own certificate by the subject.
  config.push('organizationName=supplied', 'commonName=supplied');
  writeFileSync(join(cwd, 'ca.cnf'), `${config.join('\n')}\n`);
  writeFileSync(join(cwd, 'index'), '');
  const request = ['-x509toreq', '-copy_extensions', 'copy', '-in', pki('node.pem'), '-out', 'request'];
  await run('openssl', ['x509', ...request, '-signkey', pki('node.key')], { cwd });
  const end = new Date(Date.now() + (30 * 86_400 + seconds) * 1000).toISOString().replace(/\D|\.\d+/g, '');
  const authority = ['-config', 'ca.cnf', '-cert', pki('ca.pem'), '-keyfile', pki('ca.key')];
  const output = ['-in', 'request', '-out', 'node.pem', '-enddate', `${end.slice(2, 14)}Z`];
  await run('openssl', ['ca', '-batch', '-notext', ...authority, ...output], { cwd });
  copyFileSync(join(cwd, 'node.pem'), pki('node.pem.short'));
  renameSync(pki('node.pem.short'), pki('node.pem'));
}
