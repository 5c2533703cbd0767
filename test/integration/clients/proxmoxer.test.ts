/** Tests proxmoxer, the Python API client packaged by Debian, against a running node. */
import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { projectRoot, startNode, type TestNode } from '../../support/node/node.ts';
import { runProxmoxerCheck } from '../../support/node/proxmoxer.ts';

const unprivilegedUser = { user: 'weak@pve', password: 'Ünï & 100% +=;"\' 東京' };

let node: TestNode;
let admin: ApiSession;
let folder: string;

beforeAll(async () => {
  node = await startNode({ name: 'proxmoxer1' });
  admin = await node.admin();
  folder = await mkdtemp('/tmp/ryn-proxmoxer-');
  await admin.call('POST', '/access/users', {
    userid: unprivilegedUser.user,
    password: unprivilegedUser.password,
  });
});
afterAll(async () => {
  await node?.stop();
  if (folder) await rm(folder, { recursive: true });
});

const runCheck = <T>(check: string, facts: object = {}): Promise<T> =>
  runProxmoxerCheck(node, check, { weak: unprivilegedUser, ...facts });

interface Failure {
  readonly status: number;
  readonly reason: string;
}
interface TaskEnd {
  readonly exitstatus: string;
  readonly fields: number;
  readonly log: readonly string[];
}
const invalid = { status: 400, reason: 'Parameter verification failed.' };
const ok = { exitstatus: 'OK', fields: 9 };

describe('login', () => {
  test('logs in with a password and reads the version, nodes, next VMID, guests and status', async () => {
    const result = await runCheck<Record<string, unknown>>('login');
    expect(result).toMatchObject({
      ticket: ['PVE', 'admin@pve'],
      csrf: true,
      version: { release: expect.stringMatching(/^\d/), version: expect.stringMatching(/^\d+\.\d+/) },
      nodes: [{ node: node.name, status: 'online', type: 'node' }],
      nextid: '100',
      vms: [],
      status: { cpuinfo: { cpus: expect.any(Number), vendor: expect.any(String) } },
      by_path: { cpus: expect.any(Number) },
    });
  });

  test("rejects bad credentials within the client's timeout and accepts special characters in passwords", async () => {
    const refused = { text: expect.stringContaining("Couldn't authenticate user"), in_time: true };
    const result = await runCheck('wrong_login', {
      logins: {
        password: { user: 'admin@pve', password: 'wrong' },
        user: { user: 'nobody@pve', password: 'wrong' },
        realm: { user: 'admin@nowhere', password: 'wrong' },
        odd: unprivilegedUser,
      },
    });
    expect(result).toEqual({ password: refused, user: refused, realm: refused, odd: 'was let in' });
  });

  test('allows reads and writes with a token, but rejects ticket-only calls and wrong or removed tokens', async () => {
    const result = await runCheck<Record<string, unknown> & { wrong_secret: Failure }>('token');
    expect(result).toMatchObject({
      full_id: 'admin@pve!check',
      version: { version: expect.any(String) },
      comment: null,
      description: 'by token',
      password: { status: 403, reason: expect.stringContaining('need proper ticket') },
      wrong_secret: { status: 401 },
      removed: { status: 401 },
    });
    expect(result.wrong_secret.reason).not.toBe('');
  });

  test('renews a ticket, accepts it only for the same user, and requires the CSRF token for writes', async () => {
    expect(await runCheck('renewal')).toMatchObject({
      version: { version: expect.any(String) },
      renewed: true,
      write: null,
      ticket_as_password: true,
      of_another_user: 'refused',
      no_csrf: { read: true, write: { status: 401, reason: 'Permission denied - invalid csrf token' } },
    });
  });
});

describe('guests', () => {
  interface LifecycleResult {
    readonly vmid: number;
    readonly config: Record<string, unknown>;
    readonly created: TaskEnd;
    readonly changed: {
      readonly read: Record<string, unknown>;
      readonly left: string[];
      readonly key: string;
    };
    readonly deleted: TaskEnd;
    readonly tasks: string[];
  }

  let result: LifecycleResult;
  beforeAll(async () => {
    result = await runCheck<LifecycleResult>('life');
  });

  test('creates, reads, updates, starts, stops and deletes a VM, with a task for each change', () => {
    expect(result).toMatchObject({
      created: ok,
      listed: [{ vmid: result.vmid, name: 'from-python', status: 'stopped' }],
      exists: { status: 500, reason: expect.stringContaining(`unable to create VM ${result.vmid}`) },
      taken: invalid,
      started: ok,
      running: { status: 'running', vmid: result.vmid, pid: expect.any(Number) },
      second_start: { status: 500, reason: `VM ${result.vmid} already running` },
      delete_running: { status: 500, reason: expect.stringContaining('running') },
      stopped: ok,
      stopped_status: { status: 'stopped' },
      deleted: ok,
      gone: {
        status: 500,
        reason: `Configuration file 'nodes/${node.name}/qemu-server/${result.vmid}.conf' does not exist`,
      },
    });
    expect(result.deleted.log.length).toBeGreaterThan(0);
    expect(result.tasks.sort()).toEqual(['qmconfig', 'qmcreate', 'qmdestroy', 'qmstart', 'qmstop']);
  });

  test('stores the generated MAC address and the allocated volume in the config', () => {
    const { config } = result;
    expect(config).toMatchObject({
      name: 'from-python',
      cores: 2,
      net0: expect.stringMatching(/^virtio=([0-9A-F]{2}:){5}[0-9A-F]{2}/),
      scsi0: expect.stringMatching(/^local:\d+\/vm-\d+-disk-0\.\w+,.*size=1G/),
      digest: expect.stringMatching(/^[0-9a-f]{40}$/),
    });
  });

  test('round-trips arbitrary text and deletes all keys in a list', () => {
    const { changed } = result;
    expect(changed).toMatchObject({ put: null, post: ok, delete: null });
    expect(changed.read).toMatchObject({
      description: '日本語 & 100 % + = ; ü\n2nd line',
      cores: 1,
      balloon: 0,
    });
    expect(decodeURIComponent(String(changed.read.sshkeys)).trim()).toBe(changed.key);
    expect(changed.left).not.toContain('tags');
    expect(changed.left).not.toContain('agent');
    expect(changed.left).toContain('cores');
  });
});

test('uploads a template, then creates, updates, starts, suspends, reboots and removes a container', async () => {
  const template = join(folder, 'busybox.tar.gz');
  await writeBusyboxTemplate(template);
  expect(await runCheck('container', { template })).toMatchObject({
    // The password cannot be set, because a bare BusyBox template has no known password file. The task must
    // still end with OK, which is all this client checks.
    created: { exitstatus: 'OK', log: expect.arrayContaining([expect.stringMatching(/password.* not set/)]) },
    uploaded: ok,
    started: ok,
    suspended: ok,
    resumed: ok,
    rebooted: ok,
    stopped: ok,
    config: {
      hostname: 'from-python',
      memory: 64,
      unprivileged: 1,
      rootfs: expect.stringMatching(/^local:/),
    },
    exists: { status: 500, reason: expect.stringContaining('unable to create CT') },
    running: { status: 'running', name: 'from-python', type: 'lxc' },
    interfaces: ['lo'],
    changed: null,
    delete_running: { status: 500, reason: expect.stringContaining('is running') },
    deleted: ok,
    gone: { status: 500, reason: expect.stringContaining('does not exist') },
    left: [],
  });
});

test('uploads, lists, reads and removes ISO images, accepts invalid ones and rejects other file types', async () => {
  const image = join(folder, 'small.iso');
  await run('xorriso', [
    '-as',
    'mkisofs',
    '-quiet',
    '-o',
    image,
    join(projectRoot, 'test/integration/clients'),
  ]);
  const nothing = join(folder, 'zeros.iso');
  await writeFile(nothing, Buffer.alloc(70_000));
  const { size } = await stat(image);
  expect(await runCheck('upload', { files: { image, nothing } })).toMatchObject({
    image: ok,
    nothing: ok,
    content: [
      { volid: 'local:iso/small.iso', content: 'iso', size },
      { volid: 'local:iso/zeros.iso', content: 'iso', size: 70_000 },
    ],
    details: { size },
    removed: ['OK', 'OK'],
    left: [],
    refused: invalid,
  });
});

test('reports rejected calls with status 400, 403, 500 or 501 and a reason', async () => {
  const result = await runCheck<Record<string, Failure>>('errors');
  expect(result).toMatchObject({
    missing: invalid,
    unknown: invalid,
    boolean: invalid,
    range: invalid,
    forbidden: { status: 403, reason: 'Permission check failed (/vms/900, VM.Allocate)' },
    weak_sees: [],
    no_vm: { status: 500, reason: expect.stringContaining('does not exist') },
    no_storage: invalid,
    no_task: invalid,
    no_path: { status: 501, reason: "Method 'GET /nonsense' not implemented" },
    no_verb: { status: 501, reason: "Method 'PUT /version' not implemented" },
  });
});

describe('monitoring', () => {
  // prometheus-pve-exporter, check_pve and pve-exporter abort the whole scrape if any of these endpoints
  // fails.
  test.each<[string, unknown]>([
    ['/nodes/proxmoxer1/replication', []],
    ['/nodes/proxmoxer1/subscription', expect.objectContaining({ status: 'notfound' })],
    ['/cluster/replication', []],
    ['/cluster/ha/resources', []],
    ['/cluster/backup', [expect.objectContaining({ id: 'default-backup', all: 1 })]],
    ['/cluster/backup-info/not-backed-up', expect.any(Array)],
  ])('responds to GET %s', async (path, expected) => {
    expect(await admin.get(path)).toEqual(expected);
  });

  test('reports the certificate that the node presents to clients', async () => {
    const [own] = await admin.get<Record<string, unknown>[]>('/nodes/proxmoxer1/certificates/info');
    const [row] = await admin.get<{ ssl_fingerprint: string }[]>('/nodes');
    expect(own).toMatchObject({ filename: 'pve-ssl.pem', fingerprint: row?.ssl_fingerprint });
    expect(Number(own?.notafter) * 1000).toBeGreaterThan(Date.now());
  });
});
