/**
 * Workloads that keep a node under constant use. Each activity performs one random operation per call and is
 * repeated until the test pauses it.
 */
import { request } from 'node:https';
import { type ApiSession, CallError } from '../../support/node/api-session.ts';
import type { TestNode } from '../../support/node/node.ts';
import { sleep } from '../../support/node/wait.ts';
import { openTerminal, rfbGreeting } from '../../support/vm/console-client.ts';
import type { Random } from '../fuzz/random.ts';
import { absent, type Facts } from './facts.ts';

export interface SoakContext {
  readonly node: TestNode;
  readonly admin: ApiSession;
  readonly facts: Facts;
}

export type Activity = (place: SoakContext, random: Random) => Promise<void>;

/** Creates, changes and removes users. */
export const users: Activity = async ({ admin, facts }, random) => {
  const userid = `u${random.below(8)}@pve`;
  const comment = `c${random.below(1e6)}`;
  const subject = `user ${userid}`;
  if (facts.possible(subject).has(absent)) {
    await facts.change(subject, comment, () => admin.call('POST', '/access/users', { userid, comment }));
  } else if (random.chance(0.2)) {
    await facts.change(subject, absent, () => admin.call('DELETE', `/access/users/${userid}`));
  } else {
    await facts.change(subject, comment, () => admin.call('PUT', `/access/users/${userid}`, { comment }));
  }
};

/** Creates, starts, stops, changes, snapshots and removes guests with VMIDs starting at `first`. */
export const guests =
  (kind: 'qemu' | 'lxc', first: number): Activity =>
  async ({ node, admin, facts }, random) => {
    const vmid = first + random.below(3);
    const [path, subject, power] = [
      `${node.path}/${kind}/${vmid}`,
      `${kind} ${vmid}`,
      `power ${kind} ${vmid}`,
    ];
    const description = `d${random.below(1e6)}`;
    const run = (verb: 'POST' | 'DELETE', rest: string, parameters = {}) =>
      admin.run(verb, `${path}${rest}`, parameters, 30);
    if (facts.possible(subject).has(absent)) {
      const defaults = kind === 'qemu' ? virtualMachine : container;
      await facts.change(subject, description, () =>
        admin.run('POST', `${node.path}/${kind}`, { vmid, description, ...defaults }, 30),
      );
      return;
    }
    const running = facts.possible(power).has('running');
    const choice = random.next();
    if (choice < 0.3) {
      const [state, action] = running ? [absent, 'stop'] : ['running', 'start'];
      await facts.change(power, state, () => run('POST', `/status/${action}`));
    } else if (choice < 0.6) {
      await facts.change(subject, description, () => admin.call('PUT', `${path}/config`, { description }));
    } else if (choice < 0.8 && kind === 'qemu') {
      const snapname = `s${random.below(2)}`;
      const snapshot = `snapshot ${vmid} ${snapname}`;
      if (facts.possible(snapshot).has(absent)) {
        await facts.change(snapshot, 'there', () => run('POST', '/snapshot', { snapname }));
      } else await facts.change(snapshot, absent, () => run('DELETE', `/snapshot/${snapname}`));
    } else if (!running) {
      await facts.change(subject, absent, () => run('DELETE', ''));
      if (!facts.possible(subject).has(absent)) return;
      for (const snapname of ['s0', 's1']) facts.allow(`snapshot ${vmid} ${snapname}`, absent);
    }
  };

const virtualMachine = { memory: 16, serial0: 'socket', scsi0: 'local:1' };
const container = { ostemplate: 'local:vztmpl/busybox.tar.gz', rootfs: 'local:0.03', memory: 32, swap: 0 };

/** Opens a console of a running guest and closes it again, often immediately. */
export const consoles: Activity = async ({ node, admin, facts }, random) => {
  const running = facts
    .subjects()
    .filter((subject) => subject.startsWith('power ') && facts.possible(subject).has('running'));
  if (running.length === 0) return sleep(100);
  const [, kind, vmid] = random.pick(running).split(' ');
  const path = `${node.path}/${kind}/${vmid}`;
  if (random.chance(0.5)) await rfbGreeting(admin, path);
  else {
    const terminal = await openTerminal(admin, path);
    terminal.resize(80 + random.below(40), 24);
    if (random.chance(0.5)) await sleep(random.below(300));
    terminal.close();
  }
};

/** Uploads and removes ISO images of up to 8 MiB. */
export const uploads: Activity = async ({ node, admin, facts }, random) => {
  const name = `f${random.below(3)}.iso`;
  const [subject, storage] = [`file ${name}`, `${node.path}/storage/local`];
  if (!facts.possible(subject).has(absent)) {
    await facts.change(subject, absent, () => admin.run('DELETE', `${storage}/content/iso/${name}`, {}, 30));
    return;
  }
  const content = Buffer.alloc(1 + random.below(8 * 1024 * 1024), 'x');
  await facts.change(subject, String(content.length), async () => {
    const response = await admin.upload(`${storage}/upload`, name, content, { content: 'iso' });
    if (response.status !== 200) throw new Error(`${response.status} ${response.reason}`);
    const { data } = JSON.parse(response.body.toString()) as { data: string };
    const { exitstatus } = await admin.waitForTask(data, 30);
    // The upload finishes with a warning because the file is not a real ISO image.
    if (!/^(OK|WARNINGS.*)$/.test(exitstatus)) throw new Error(exitstatus);
  });
};

/** Reads lists and subscribes to the node's events, as an open Web UI page does. */
export const readers: Activity = async ({ node, admin }, random) => {
  const path = random.pick(['/cluster/resources', '/cluster/tasks', '/access/users', `${node.path}/status`]);
  const response = await admin.request('GET', path);
  if (response.status === 400 || response.status === 403) throw new CallError(path, response, {});
  if (random.chance(0.3)) await followEvents(admin, random.below(1000));
};

/** Subscribes to the event stream and aborts the connection after `time` ms. */
async function followEvents(admin: ApiSession, time: number): Promise<void> {
  const stream = request(`${admin.client.url}/api2/json/cluster/events`, {
    headers: admin.headers,
    rejectUnauthorized: false,
  });
  stream.on('error', () => {});
  stream.on('response', (response) => response.on('error', () => {}).resume());
  stream.end();
  await sleep(time);
  stream.destroy();
}
