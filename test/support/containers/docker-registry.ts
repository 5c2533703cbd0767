/** Runs Debian's docker-registry, the reference implementation of an OCI registry, on loopback. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { run } from '../../../packages/server/src/host/process/exec.ts';

export interface DockerRegistryOptions {
  /** Requires this login for every request. */
  readonly login?: { readonly username: string; readonly password: string };
  /** Paths of the certificate and its key. Without them, the registry uses plain HTTP. */
  readonly tls?: { readonly cert: string; readonly key: string };
  /** Command prefix that enters the network namespace of a node. */
  readonly enter?: readonly string[];
  /** With `enter`, also listens on the other addresses of that namespace, for its guests. */
  readonly onAllAddresses?: boolean;
}

export interface DockerRegistry {
  /** Address in the form `127.0.0.1:<port>`. */
  readonly host: string;
  /** Uploads an OCI archive as `name`, such as `library/postgres:17`, and returns the full reference. */
  push(archive: string, name: string, skopeoOptions?: readonly string[]): Promise<string>;
  /** Returns the completed requests, such as `GET /v2/`. */
  requests(): readonly string[];
  stop(): Promise<void>;
}

export async function startDockerRegistry(options: DockerRegistryOptions = {}): Promise<DockerRegistry> {
  const { login, enter = [] } = options;
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-registry-'));
  const command = [...enter, 'docker-registry', 'serve', await writeConfig(folder, options)];
  const server = spawn('setpriv', ['--pdeathsig', 'KILL', ...command], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const closed = once(server, 'close');
  const stop = async () => {
    server.kill('SIGKILL');
    await closed;
    await rm(folder, { recursive: true, force: true });
  };
  const lines: string[] = [];
  const requests: string[] = [];
  const host = await new Promise<string | undefined>((resolve) => {
    void closed.then(() => resolve(undefined));
    createInterface(server.stderr).on('line', (line) => {
      if (lines.length < 20) lines.push(line);
      const request =
        /msg="response completed".* http.request.method=(\w+).* http.request.uri="?([^"\s]+)/.exec(line);
      if (request) requests.push(`${request[1]} ${request[2]}`);
      const port = /listening on \S+:(\d+)/.exec(line)?.[1];
      if (port) resolve(`127.0.0.1:${port}`);
    });
  });
  if (host === undefined) {
    await stop();
    throw new Error(`docker-registry did not start: ${lines.join('\n')}`);
  }
  return {
    host,
    stop,
    requests: () => requests,
    async push(archive, name, skopeoOptions = []) {
      const [program = '', ...args] = [
        ...[...enter, 'skopeo', '--insecure-policy', 'copy', '--quiet', '--dest-tls-verify=false'],
        ...(login ? [`--dest-creds=${login.username}:${login.password}`] : []),
        ...[...skopeoOptions, `oci-archive:${archive}`, `docker://${host}/${name}`],
      ];
      await run(program, args);
      return `${host}/${name}`;
    },
  };
}

async function writeConfig(folder: string, options: DockerRegistryOptions): Promise<string> {
  const { login, tls } = options;
  const addr = options.enter && options.onAllAddresses ? ':0' : '127.0.0.1:0';
  const passwords = join(folder, 'htpasswd');
  if (login) await run('htpasswd', ['-Bci', passwords, login.username], { input: login.password });
  const config = {
    version: '0.1',
    log: { level: 'info', accesslog: { disabled: true } },
    storage: { filesystem: { rootdirectory: join(folder, 'data') } },
    http: { addr, ...(tls ? { tls: { certificate: tls.cert, key: tls.key } } : {}) },
    ...(login ? { auth: { htpasswd: { realm: 'test', path: passwords } } } : {}),
  };
  // JSON is valid YAML.
  const path = join(folder, 'config.yml');
  await writeFile(path, JSON.stringify(config));
  return path;
}
