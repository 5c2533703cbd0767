/** Reads the state of a stack's containers from Docker, and judges their health. All of it is untrusted. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { StackService } from '@ryokan/api/methods/guests/stacks.ts';
import { type Static, Type } from '@ryokan/api/schema/types.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { inspectJson } from '../../host/records/json-record.ts';
import { printable } from '../../util/text/printable.ts';
import { type Stack, tryScript } from './commands.ts';
import { projectLabels, stateFolder } from './layout.ts';

const recordSchema = Type.Object({
  /** Name of the Compose project, which is part of the names of its volumes. */
  project: Type.String(),
  /** The services that are meant to keep running. Others have completed if they exit with 0. */
  lasting: Type.Array(Type.String()),
  /** The published ports that have been offered for forwarding, such as `80/tcp`. */
  ports: Type.Array(Type.String()),
});
/** Describes the project as it was last started with success. */
export type StartRecord = Static<typeof recordSchema>;
export const startRecordFile = `${stateFolder}/started.json`;

const listSchema = Type.Array(
  Type.Object({
    Names: Type.Array(Type.String()),
    Image: Type.String(),
    State: Type.String(),
    Status: Type.String(),
    Labels: Type.Record(Type.String(), Type.String()),
    Ports: Type.Union([
      Type.Null(),
      Type.Array(
        Type.Object({
          IP: Type.Optional(Type.String()),
          PrivatePort: Type.Integer(),
          PublicPort: Type.Optional(Type.Integer()),
          Type: Type.String(),
        }),
      ),
    ]),
  }),
);
type Listed = Static<typeof listSchema>[number];

export interface StackContainer extends Omit<StackService, 'ports'> {
  readonly ports: readonly (StackService['ports'][number] & { readonly isLoopback: boolean })[];
  /** Infinity from one minute on. */
  readonly uptimeSeconds: number;
}

export interface StackState {
  readonly containers: readonly StackContainer[];
  readonly record: StartRecord | undefined;
}

/** The service check runs this every minute, and curl costs a fraction of Docker's own client. */
const stateScript = `[ ! -f ${startRecordFile} ] || read -r record <${startRecordFile} || :; printf '%s\\n' "$record"
exec curl -fsS --unix-socket /run/docker.sock "$1"`;
const listUrl = `http://docker/containers/json?all=1&filters=${encodeURIComponent(JSON.stringify({ label: projectLabels }))}`;

export class DockerNotResponding extends RyokanError {
  constructor(vmid: number) {
    super(
      'state',
      msg`[stack.noDocker] Docker does not respond in guest ${vmid}. If the guest has finished booting, check 'ryokan exec ${vmid} -- journalctl -u docker'`,
    );
  }
}

/** `lasting` replaces the list of the last start. Throws 'state' if the guest or Docker is not running. */
export async function readStackState(stack: Stack, lasting?: readonly string[]): Promise<StackState> {
  const { code, stdout } = await tryScript(stack, stateScript, [listUrl], { maxOutputBytes: 8 * 1024 ** 2 });
  const state = code === 0 ? parseStackState(stdout, lasting) : undefined;
  if (state) return state;
  throw new DockerNotResponding(stack.vmid);
}

export function parseStackState(output: string, lasting?: readonly string[]): StackState | undefined {
  const [first = '', second = ''] = output.split('\n', 2);
  const record = inspectJson<StartRecord>(recordSchema, first).value;
  const containers = inspectJson<Listed[]>(listSchema, second)
    .value?.map((listed) => containerOf(listed, lasting ?? record?.lasting ?? []))
    .sort((a, b) => a.name.localeCompare(b.name) || a.container.localeCompare(b.container));
  return containers && { containers, record };
}

function containerOf(listed: Listed, lasting: readonly string[]): StackContainer {
  const { Names, Image, State, Status, Labels, Ports } = listed;
  const name = printable(String(Labels['com.docker.compose.service']), 128);
  const code = /^(?:Exited|Restarting) \((\d{1,3})\)/.exec(Status)?.[1];
  const health = /\((?:health: )?(healthy|unhealthy|starting)\)$/.exec(Status)?.[1];
  const stateOf = (): StackService['state'] => {
    if (State === 'running')
      return health === 'healthy' || health === 'unhealthy' || health === 'starting' ? health : 'running';
    if (State === 'restarting') return State;
    return code === '0' && !lasting.includes(name) ? 'completed' : 'stopped';
  };
  const ports = new Map<string, StackContainer['ports'][number]>();
  for (const { IP = '', PublicPort: port, PrivatePort: target, Type: proto } of Ports ?? [])
    if (port && (proto === 'tcp' || proto === 'udp'))
      ports.set(`${port}/${proto}`, { port, target, proto, isLoopback: isLoopbackAddress(IP) });
  return {
    name,
    container: printable(Names[0]?.replace(/^\//, '') ?? '', 256),
    image: printable(Image),
    state: stateOf(),
    ...(code === undefined ? {} : { 'exit-code': Number(code) }),
    ports: [...ports.values()].sort((a, b) => a.port - b.port),
    uptimeSeconds: /^Up Less/.test(Status) ? 0 : Number(/^Up (\d+) second/.exec(Status)?.[1] ?? Infinity),
  };
}

export const isLoopbackAddress = (address: string): boolean => /^127\.|^::1$/.test(address);

/** Returns undefined if the container is in order. */
export function problemOf({ name, state, 'exit-code': code }: StackContainer): Text | undefined {
  if (state === 'unhealthy') return msg`[stack.unhealthy] the service '${name}' fails its health check`;
  if (state === 'starting')
    return msg`[stack.starting] the service '${name}' has not passed its health check yet`;
  if (state === 'restarting')
    return msg`[stack.restarting] the service '${name}' keeps exiting (exit code ${code ?? '?'})`;
  if (state !== 'stopped') return undefined;
  return code === undefined
    ? msg`[stack.notRunning] the service '${name}' is not running`
    : msg`[stack.exited] the service '${name}' has exited (exit code ${code})`;
}

/** Returns undefined if the stack is healthy. A guest that has never had a project only needs Docker to respond. */
export function stackProblem({ containers, record }: StackState): Text | undefined {
  const [problem] = containers.flatMap((container) => problemOf(container) ?? []);
  if (problem || !record) return problem;
  return containers.some(({ state }) => state !== 'completed')
    ? undefined
    : msg`[stack.nothingRuns] no service is running`;
}
