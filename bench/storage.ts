/**
 * Benchmarks volume copies between storages, listing many volumes, and uploads. Copies and uploads are
 * compared with the raw tools.
 */
import { createWriteStream } from 'node:fs';
import { copyFile, mkdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { loadCertificate } from '@ryokan/server/cluster/pki/node-certificate.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import type { ApiSession } from '../test/support/node/api-session.ts';
import { startNode, type TestNode } from '../test/support/node/node.ts';
import { assertSameImage, roundCount, timed } from './lib/data-path.ts';
import { asRatio, type BenchContext, type Measured, pairwise, spread } from './lib/figure.ts';
import { TaskEnds } from './lib/task-ends.ts';

const rounds = roundCount();
const mib = 1024 ** 2;
const diskMiB = 1024;
const isoMiB = 1024;
const volumes = 10_000;

export async function storage({ note }: BenchContext): Promise<Measured[]> {
  const node = await startNode({ name: 'bench' });
  const second = `${node.dataDir}-second`;
  let ends: TaskEnds | undefined;
  try {
    const admin = await node.admin();
    ends = await TaskEnds.open(admin, node.url);
    await node.addStorage({ type: 'dir', storage: 'second', path: second, content: 'images' });
    note('copies');
    const copies = await measureCopy(node, admin, ends, second);
    note('lists');
    const lists = await measureListing(node, admin);
    note('uploads');
    return [copies, lists, ...(await measureUpload(node, admin, ends))];
  } finally {
    ends?.close();
    await node.stop();
    await rm(second, { recursive: true, force: true });
  }
}

async function measureCopy(
  node: TestNode,
  admin: ApiSession,
  ends: TaskEnds,
  second: string,
): Promise<Measured> {
  const content = `${node.path}/storage/local/content`;
  const volid = await admin.call<string>('POST', content, {
    vmid: 100,
    format: 'qcow2',
    size: `${diskMiB}M`,
    filename: 'vm-100-disk-0.qcow2',
  });
  const source = join(node.dataDir, 'storage/images/100/vm-100-disk-0.qcow2');
  const writes = Array.from({ length: diskMiB / 128 }, (_, i) => [
    '-c',
    `write -q -P ${i + 1} ${i * 128}M 128M`,
  ]);
  await run('qemu-io', ['-f', 'qcow2', ...writes.flat(), source], { timeout: 120_000 });
  const copy = join(second, 'images/100/vm-100-disk-0.qcow2');
  const manualCopy = join(second, 'by-hand.qcow2');
  const [ours, raw]: [number[], number[]] = [[], []];
  const path = `${content}/${encodeURIComponent(volid)}`;
  for (let round = 0; round < rounds; round++) {
    const target = 'second:100/vm-100-disk-0.qcow2';
    ours.push(diskMiB / ((await timed(() => ends.run('POST', path, { target }))) / 1000));
    if (round === 0) await assertSameImage(source, copy);
    await rm(copy);
    const convert = ['convert', '-t', 'writeback', '-f', 'qcow2', '-O', 'qcow2', source, manualCopy];
    raw.push(diskMiB / ((await timed(() => run('qemu-img', convert))) / 1000));
    await rm(manualCopy);
  }
  const ratio = pairwise(ours, raw, (a, b) => a / b);
  return {
    name: `copy of a disk of ${diskMiB} MiB between storages / qemu-img convert by hand`,
    unit: 'MiB/s',
    ours: spread(ours),
    raw: spread(raw),
    comparison: asRatio(ratio),
    target: { text: 'at least ×0.95', met: ratio >= 0.95 },
  };
}

async function measureListing(node: TestNode, admin: ApiSession): Promise<Measured> {
  const images = join(node.dataDir, 'storage/images');
  const model = join(node.dataDir, 'model.qcow2');
  await run('qemu-img', ['create', '-q', '-f', 'qcow2', model, '8G']);
  for (let index = 0; index < volumes; index++) {
    const vmid = 1000 + Math.floor(index / 10);
    if (index % 10 === 0) await mkdir(join(images, String(vmid)), { recursive: true });
    await copyFile(model, join(images, String(vmid), `vm-${vmid}-disk-${index % 10}.qcow2`));
  }
  const times: number[] = [];
  for (let round = 0; round < 7; round++) {
    const startedAt = performance.now();
    const found = await admin.get<unknown[]>(`${node.path}/storage/local/content`);
    times.push(performance.now() - startedAt);
    if (found.length < volumes) throw new Error(`only ${found.length} volumes are listed`);
  }
  const ours = spread(times);
  return {
    name: `list of ${volumes} volumes`,
    unit: 'ms',
    ours,
    target: { text: 'under 300 ms', met: ours.median < 300 },
  };
}

/** Runs curl and waits for the task that flushes the uploaded file and moves it into the storage. */
export async function upload(curlArgs: readonly string[], ends: Pick<TaskEnds, 'waitFor'>): Promise<void> {
  const { stdout } = await run('curl', curlArgs);
  await ends.waitFor((JSON.parse(stdout) as { data: string }).data);
}

async function measureUpload(node: TestNode, admin: ApiSession, ends: TaskEnds): Promise<Measured[]> {
  const iso = join(node.dataDir, 'bench.iso');
  await writeFile(iso, '');
  await truncate(iso, isoMiB * mib);
  const received = join(node.dataDir, 'received');
  const { key, cert } = await loadCertificate(join(node.dataDir, 'pki'), node.name);
  const server = createServer({ key, cert }, (request, response) => {
    pipeline(request, createWriteStream(received, { flush: true })).then(() => response.end('{}'));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as { port: number };
  const [ours, raw]: [number[], number[]] = [[], []];
  let memory = 0;
  try {
    for (let round = 0; round < rounds; round++) {
      const form = ['--form', 'content=iso', '--form', `filename=@${iso};filename=bench-${round}.iso`];
      const url = `${node.url}/api2/json${node.path}/storage/local/upload`;
      const headers = Object.entries(admin.headers).flatMap(([name, value]) => [
        '--header',
        `${name}: ${value}`,
      ]);
      const curl = ['--silent', '--show-error', '--fail', '--insecure'];
      ours.push(isoMiB / ((await timed(() => upload([...curl, ...headers, ...form, url], ends))) / 1000));
      memory = Math.max(memory, await gatewayMemory(node));
      raw.push(
        isoMiB / ((await timed(() => run('curl', [...curl, ...form, `https://127.0.0.1:${port}/`]))) / 1000),
      );
      // Only the baseline would otherwise spend time on truncating an old file.
      await rm(received);
    }
  } finally {
    server.close();
  }
  const ratio = pairwise(ours, raw, (a, b) => a / b);
  return [
    {
      name: `upload of an ISO image of ${isoMiB} MiB / curl to a bare Node.js server`,
      unit: 'MiB/s',
      ours: spread(ours),
      raw: spread(raw),
      comparison: asRatio(ratio),
      target: { text: 'at least ×0.6', met: ratio >= 0.6 },
    },
    {
      name: 'most memory of the gateway after the uploads',
      unit: 'MB',
      ours: spread([memory]),
      target: { text: 'under 150 MB', met: memory < 150 },
    },
  ];
}

/** Returns the peak memory usage in MB of the gateway, the daemon's child process that receives uploads. */
async function gatewayMemory(node: TestNode): Promise<number> {
  const daemon = await node.daemonPid();
  const children = (await readFile(`/proc/${daemon}/task/${daemon}/children`, 'utf8')).trim().split(' ');
  for (const pid of children) {
    const command = await readFile(`/proc/${pid}/cmdline`, 'latin1').catch(() => '');
    if (!/gateway/.test(command)) continue;
    const status = await readFile(`/proc/${pid}/status`, 'utf8');
    return Number(/^VmHWM:\s+(\d+) kB/m.exec(status)?.[1]) / 1000;
  }
  throw new Error('the node has no gateway');
}
