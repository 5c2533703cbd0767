/** A Compose project of nginx, a small program and PostgreSQL, and a node with a registry for its images. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { nginxImage, postgresImage } from '../images/application-images.ts';
import { projectRoot, ryokanProgram, startNode, type TestNode } from '../node/node.ts';
import { startDockerRegistry } from './docker-registry.ts';

export const notesCompose = `services:
  web:
    image: \${REGISTRY}/nginx:stable
    ports: ["8080:80"]
    volumes: [./nginx.conf:/etc/nginx/nginx.conf:ro]
    depends_on: [app]
  app:
    image: \${REGISTRY}/postgres:17
    command: [sh, -c, 'trap exit TERM; httpd -f -p 8000 -h /app & wait']
    environment: [PGPASSWORD=$DB_PASSWORD]
    volumes: [./app:/app:ro]
    depends_on: { db: { condition: service_healthy } }
    healthcheck: { test: wget -qO- http://127.0.0.1:8000/cgi-bin/notes, interval: 1s }
  db:
    image: \${DB_REGISTRY}/postgres:17
    environment: [POSTGRES_PASSWORD=$DB_PASSWORD]
    volumes: [data:/var/lib/postgresql/data]
    healthcheck: { test: pg_isready -h 127.0.0.1, interval: 1s, start_period: 5m }
volumes:
  data:
`;

/** A request adds its query as a row, and returns all rows. */
const program = `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
psql -h db -U postgres -qAt -v text="$QUERY_STRING" 2>/dev/null <<'END'
create table if not exists notes (text text);
insert into notes select :'text' where :'text' <> '';
select text from notes;
END
`;

export const notesFiles = {
  'compose.yaml': notesCompose,
  'app/cgi-bin/notes': program,
  'nginx.conf': `user nginx;\npid /run/nginx.pid;\nevents {}
http { access_log /dev/stdout; server { listen 80; location / { proxy_pass http://app:8000/cgi-bin/; } } }\n`,
};

export async function writeFiles(folder: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), text, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
  }
}

export interface StackNode {
  readonly node: TestNode;
  /** The working directory of `ryokan`, and its home. */
  readonly folder: string;
  /** Runs the command line, and resolves whatever its exit code is. */
  attempt(line: string, ...more: string[]): Promise<{ code: number; stdout: string; stderr: string }>;
  /** Rejects with the whole output if the command fails. */
  ryokan(line: string, ...more: string[]): Promise<string>;
  /** Runs the command line, and terminates it when `signal` aborts. */
  runUntil(signal: AbortSignal, line: string): Promise<unknown>;
  stop(): Promise<void>;
}

export async function startStackNode(name: string): Promise<StackNode> {
  const node = await startNode({ name, natBridge: true, controlGroups: true, onlyCgroup2: true });
  const folder = await mkdtemp(join(tmpdir(), 'ry-stack-'));
  const runWords = (words: string[], signal?: AbortSignal) => {
    const [program = '', ...args] = [...node.prefix, ryokanProgram(projectRoot), ...words];
    const env = { ...process.env, RYOKAN_DATA: node.dataDir, HOME: folder };
    return run(program, args, { timeout: 900_000, env, cwd: folder, okCodes: [0, 1, 2, 255], signal });
  };
  const attempt: StackNode['attempt'] = (line, ...more) => runWords([...line.split(' '), ...more]);
  return {
    node,
    folder,
    attempt,
    runUntil: (signal, line) => runWords(line.split(' '), signal).catch(() => {}),
    async ryokan(line, ...more) {
      const { code, stdout, stderr } = await attempt(line, ...more);
      if (code !== 0) throw new Error(`'ryokan ${line}' has failed:\n${stdout}${stderr}`);
      return stdout;
    },
    async stop() {
      await node.stop();
      await rm(folder, { recursive: true, force: true });
    },
  };
}

/** Guests reach the registry at `forGuests`, and only the node at its loopback address `host`. */
export async function startStackRegistry({ node, ryokan }: StackNode) {
  const registry = await startDockerRegistry({ enter: node.namespace.prefix, onAllAddresses: true });
  const gateway = /inet ([\d.]+)/.exec(await node.namespace.run('ip', '-4', 'address', 'show', 'vmbr0'))?.[1];
  const forGuests = registry.host.replace('127.0.0.1', gateway ?? '');
  await ryokan(`registry set ${forGuests} --insecure`);
  await registry.push(await nginxImage(), 'nginx:stable');
  await registry.push(await postgresImage(1), 'postgres:17');
  return { ...registry, forGuests };
}
