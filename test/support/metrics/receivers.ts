/**
 * Runs real monitoring servers on the loopback interface. Their Debian packages are unpacked into the test
 * cache, not installed.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { cachedAsset, sha256File, testCacheDir } from '../images/asset-cache.ts';
import { packageFiles } from '../network/network-machine.ts';
import { waitFor } from '../node/wait.ts';

export interface Receiver {
  readonly port: number;
  readonly folder: string;
  /** Everything that the server has printed so far. */
  output(): string;
  stop(): Promise<void>;
}

const carbonLibraries =
  'whisper twisted cachetools urllib3 six attr automat constantly hyperlink idna incremental zope.interface typing-extensions pkg-resources';

const packages = {
  influxdb: ['influxdb'],
  victoria: ['victoria-metrics'],
  prometheus: ['prometheus'],
  carbon: ['graphite-carbon', ...carbonLibraries.split(' ').map((name) => `python3-${name}`)],
};

/** Prints the reason and returns undefined if the files cannot be had, so that the test can skip. */
const orSkip = (name: string, files: Promise<string>): Promise<string | undefined> =>
  files.catch((error: unknown) => {
    process.stderr.write(`tests with ${name} are skipped: ${String(error).split('\n')[0]}\n`);
    return undefined;
  });

/** Returns the folder with the unpacked packages of a server. */
export const findReceiver = (name: keyof typeof packages) => orSkip(name, packageFiles(packages[name]));

/** Builds the OTLP receiver of the OpenTelemetry Collector, which takes minutes. Returns its folder. */
export async function findOtlpReceiver(): Promise<string | undefined> {
  const source = join(import.meta.dirname, 'otlp-receiver.go');
  const module = 'go.opentelemetry.io/collector/receiver/otlpreceiver@v0.165.0';
  const asset = cachedAsset(testCacheDir(), {
    name: 'otlp-receiver',
    inputs: { revision: 1, module, source: await sha256File(source) },
    async build(cwd) {
      await copyFile(source, join(cwd, 'main.go'));
      const env = { ...process.env, CGO_ENABLED: '0' };
      for (const args of [['mod', 'init', 'otlp-receiver'], ['get', module], ['mod', 'tidy'], ['build']])
        await run('go', args, { cwd, env, timeout: 900_000 });
    },
  });
  return orSkip('the OpenTelemetry Collector', asset);
}

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await new Promise((resolve) => server.close(resolve));
  return port;
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  return once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

interface Launch {
  readonly command: readonly [string, ...string[]];
  /** Configuration files to write into the server's folder, which is also its working directory. */
  readonly files?: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string>>;
}

async function start(
  port: number,
  { command: [program, ...args], files = {}, env }: Launch,
): Promise<Receiver> {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-receiver-'));
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text);
  const child = spawn(program, args, { cwd: folder, env: { PATH: process.env.PATH, ...env } });
  let output = '';
  const record = (text: unknown) => {
    output += String(text);
  };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', record);
  const closed = new Promise((resolve) => child.on('error', record).once('close', resolve));
  const stop = async () => {
    child.kill('SIGKILL');
    await closed;
    await rm(folder, { recursive: true, force: true });
  };
  try {
    await waitFor(
      () => {
        if (child.exitCode !== null) throw new Error(`${program} exited: ${output}`);
        return isListening(port);
      },
      { timeout: 60, what: () => `${program}: ${output}` },
    );
  } catch (error) {
    await stop();
    throw error;
  }
  return { port, folder, output: () => output, stop };
}

/** InfluxDB 1. `port` is for queries over HTTP, and for line protocol over UDP into the database `proxmox`. */
export async function startInfluxdb(root: string): Promise<Receiver> {
  const port = await freePort();
  const config = `reporting-disabled = true
bind-address = "127.0.0.1:0"
[meta]
dir = "meta"
[data]
dir = "data"
wal-dir = "wal"
[monitor]
store-enabled = false
[http]
bind-address = "127.0.0.1:${port}"
[[udp]]
enabled = true
bind-address = "127.0.0.1:${port}"
database = "proxmox"
batch-timeout = "100ms"
`;
  return start(port, {
    command: [join(root, 'usr/bin/influxd'), '-config', 'conf'],
    files: { conf: config },
  });
}

/** VictoriaMetrics, which has the write API of InfluxDB 2. Debian has no InfluxDB 2. */
export const startVictoria = (root: string, port: number, ...options: string[]): Promise<Receiver> =>
  start(port, {
    command: [
      join(root, 'usr/bin/victoria-metrics'),
      `-httpListenAddr=127.0.0.1:${port}`,
      '-storageDataPath=data',
      ...options,
    ],
  });

const carbonEnv = (root: string) => ({
  PYTHONPATH: join(root, 'usr/lib/python3/dist-packages'),
  PYTHONDONTWRITEBYTECODE: '1',
});

/** Graphite's carbon-cache, on the same port for TCP and UDP. */
export async function startCarbon(root: string): Promise<Receiver> {
  const port = await freePort();
  const listeners = Object.entries({
    LINE_RECEIVER: port,
    UDP_RECEIVER: port,
    PICKLE_RECEIVER: 0,
    CACHE_QUERY: 0,
  });
  const settings = [
    '[cache]',
    ...['STORAGE_DIR', 'LOCAL_DATA_DIR', 'CONF_DIR', 'LOG_DIR', 'PID_DIR'].map((name) => `${name} = .`),
    ...['ENABLE_UDP_LISTENER = True', 'ENABLE_TAGS = False', 'MAX_UPDATES_PER_SECOND = inf'],
    ...listeners.flatMap(([name, value]) => [`${name}_INTERFACE = 127.0.0.1`, `${name}_PORT = ${value}`]),
  ];
  return start(port, {
    command: [
      '/usr/bin/python3',
      join(root, 'usr/bin/carbon-cache'),
      '--config=./carbon.conf',
      '--debug',
      'start',
    ],
    files: {
      'carbon.conf': `${settings.join('\n')}\n`,
      'storage-schemas.conf': '[all]\npattern = .*\nretentions = 10s:1h\n',
    },
    env: { ...carbonEnv(root), GRAPHITE_ROOT: '.' },
  });
}

/** Returns the newest value that carbon has stored under a path. */
export async function carbonValue(
  root: string,
  { folder }: Receiver,
  path: string,
): Promise<number | undefined> {
  const args = [
    join(root, 'usr/bin/whisper-fetch'),
    '--json',
    join(folder, `${path.replaceAll('.', '/')}.wsp`),
  ];
  const fetched = await run('/usr/bin/python3', args, { env: carbonEnv(root) }).catch(() => undefined);
  const { values = [] } = JSON.parse(fetched?.stdout ?? '{}') as { values?: (number | null)[] };
  return values.findLast((value) => value !== null) ?? undefined;
}

export async function startPrometheus(root: string, config: string): Promise<Receiver> {
  const port = await freePort();
  const options = [
    '--config.file=conf.yml',
    '--storage.tsdb.path=data',
    `--web.listen-address=127.0.0.1:${port}`,
  ];
  return start(port, {
    command: [join(root, 'usr/bin/prometheus'), ...options],
    files: { 'conf.yml': config },
  });
}

export async function startOtlpReceiver(root: string): Promise<Receiver> {
  const port = await freePort();
  return start(port, { command: [join(root, 'otlp-receiver'), `127.0.0.1:${port}`] });
}

/** Sends a GET request to the server and returns the body. */
export async function query(
  { port }: Receiver,
  path: string,
  params: Record<string, string> = {},
): Promise<string> {
  return (await fetch(`http://127.0.0.1:${port}${path}?${new URLSearchParams(params)}`)).text();
}
