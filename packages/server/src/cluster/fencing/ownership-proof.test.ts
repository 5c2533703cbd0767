/**
 * Tests what the heartbeat process tells the guard about its frozen guests.
 *
 * @module-tag safety
 */
import { expect, test } from 'vitest';
import { EtcdError } from '../../config-store/etcd/client.ts';
import { grpcCode, type RequestOperation, type TransactionRequest } from '../../config-store/etcd/wire.ts';
import { Fences } from './fences.ts';
import { Heartbeat } from './heartbeat.ts';
import { keys, limits, put, remove } from './keys.ts';
import { MemoryEtcd } from './memory-etcd.ts';
import { claimKey, configKey } from './ownership-proof.ts';
import { PeerLiveness } from './peer-liveness.ts';

const own = (node: string, vmid = 100) => put(claimKey(vmid), `qemu ${node}\n`);
const config = (node: string, text: string) => put(configKey('qemu', node, 100), text);

/** Node `a`, whose guard freezes the guests 100 and 101. */
class FrozenNode {
  readonly etcd = new MemoryEtcd();
  readonly messages: string[] = [];
  pastReadError: Error | undefined;
  heartbeat = this.start();

  request = async <Answer>(_path: string, body: object) => {
    if (this.pastReadError && JSON.stringify(body).includes('"revision"')) throw this.pastReadError;
    return this.etcd.transact(body as TransactionRequest) as Answer;
  };

  static async create(...before: RequestOperation[]): Promise<FrozenNode> {
    const node = new FrozenNode();
    node.write(own('a'), own('a', 101), ...before);
    node.heartbeat.guard('100 101 102');
    for (let second = 0; second < 3; second++) await node.heartbeat.beat();
    return node;
  }

  write(...operations: RequestOperation[]): void {
    for (const operation of operations)
      this.etcd.transact({ compare: [], success: [operation], failure: [] });
  }

  /** Returns the guard's instructions from the first heartbeat after the outage. */
  async returns(): Promise<string[]> {
    this.heartbeat.freeze('100 101');
    await this.heartbeat.beat();
    await new Promise(setImmediate);
    return this.messages.splice(0);
  }

  start(): Heartbeat {
    const ignore = () => {};
    return new Heartbeat({
      node: 'a',
      rules: () => ({ beat: limits }),
      sendPacket: ignore,
      liveness: new PeerLiveness(),
      client: () => this,
      clock: () => 0n,
      uptime: () => 0,
      guard: {
        ...{ acknowledged: ignore, limit: ignore, kill: ignore, log: ignore },
        sent: (_at, _deadlineMs, revision) => this.heartbeat.running(revision),
        thaw: (_at, _deadlineMs, _revision, { proven }) => this.messages.push(`thaw ${proven}`),
        fenced: (guests) => this.messages.push(`fenced ${guests}`),
        release: (_revision, guests) => this.messages.push(`release ${guests}`),
        resign: () => {},
      },
    });
  }
}

test.each([
  ['kept its owner', [], '100,101'],
  ['was started twice just before the freeze', [own('a'), own('a')], '100,101'],
  ['was moved', [own('b')], '101'],
  ['was moved away and back', [own('b'), own('a')], '101'],
  ['was moved away and back, and then claimed again', [own('b'), own('a'), own('a')], '101'],
  ['was removed', [remove(claimKey(100))], '101'],
  ['was removed and recreated', [remove(claimKey(100)), own('a')], '101'],
])('decides about a guest that %s, also in a new process', async (_title, changes, proven) => {
  for (const restarts of [false, true]) {
    const node = await FrozenNode.create();
    node.write(...changes);
    // A heartbeat that the guard has not accepted must not hide the changes.
    await node.returns();
    if (restarts) node.heartbeat = node.start();
    expect(await node.returns()).toEqual([`thaw ${proven}`]);
  }
});

test.each([
  ['thaws the target of a migration', 'lock: migrate\n', [], '100,101'],
  ['thaws it after the handover', 'lock: migrate\n', [own('a')], '100,101'],
  ['thaws it after the source has given up', 'lock: migrate\n', [config('b', '')], '100,101'],
  ['kills it if a third node has owned the guest', 'lock: migrate\n', [own('c'), own('a')], '101'],
  [
    'thaws a guest that was recovered and started just before the freeze',
    '',
    [own('a'), own('a')],
    '100,101',
  ],
  ['kills a guest that was moved just before the freeze', '', [], '101'],
  ['kills that guest although it was moved back', '', [own('a')], '101'],
])('%s', async (_title, text, changes, proven) => {
  const node = await FrozenNode.create(own('b'), config('b', text));
  node.write(...changes);
  expect(await node.returns()).toEqual([`thaw ${proven}`]);
});

test('thaws nothing in a restored database, whose revisions prove nothing', async () => {
  const node = await FrozenNode.create();
  node.etcd.data.delete(keys.terms('a'));
  expect(await node.returns()).toEqual(['thaw ']);
  node.heartbeat = node.start();
  expect(await node.returns()).toEqual(['thaw ']);
});

test('retries while the history cannot be read, and kills the guest if it was compacted', async () => {
  const node = await FrozenNode.create();
  node.write(own('a'));
  node.pastReadError = new Error('no response');
  expect(await node.returns()).toEqual([]);
  node.pastReadError = new EtcdError(grpcCode.outOfRange, 'required revision has been compacted');
  expect(await node.returns()).toEqual(['thaw 101']);
});

/** Fences node `a`. The manager's view of the fence is never updated. */
async function fencedNode() {
  const node = await FrozenNode.create();
  node.write(put(keys.fence('a'), '{"by":"b","time":1}'));
  const liveness = new PeerLiveness();
  liveness.seeAll([...node.etcd.data.values()]);
  const fences = new Fences(() => node, liveness);
  const confirm = (vmid: number) => fences.confirm({ vmid, from: 'a', to: 'b' });
  const revision = () => Number(node.etcd.data.get(keys.fence('a'))?.mod_revision);
  return { node, confirm, revision };
}

test('gives up a guest whose takeover has begun, although its owner has not changed yet', async () => {
  const { node, confirm, revision } = await fencedNode();
  expect(await node.returns()).toEqual(['release 102']);
  const untouched = revision();
  expect([await confirm(100), await confirm(102)]).toEqual([undefined, undefined]);
  await node.heartbeat.released(untouched);
  expect(await node.returns()).toEqual(['release 100,102']);
  await node.heartbeat.released(revision());
  expect(node.etcd.data.has(keys.fence('a'))).toBe(false);
  expect(await confirm(101)).toMatch(/a fence has changed/);
});

test('gives up all guests if the fence was rewritten without the list of taken guests', async () => {
  const { node, confirm } = await fencedNode();
  node.write(put(keys.fence('a'), '{"by":"b","time":1}'));
  expect(await confirm(102)).toBeUndefined();
  expect(await node.returns()).toEqual(['fenced 100,101,102']);
});
