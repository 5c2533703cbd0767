/** Reads the state of a stack's containers from Docker, and judges their health. All of it is untrusted. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { StackService } from '@ryokan/api/methods/guests/stacks.ts';
import { defaultWatchSeconds } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { projectLabels } from '@ryokan/api/schema/images/stack.ts';
import { type Static, Type } from '@ryokan/api/schema/types.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { inspectJson } from '../../host/records/json-record.ts';
import { printable } from '../../util/text/printable.ts';
import { type Stack, tryScript } from './commands.ts';
import { stateFolder } from './layout.ts';
import { isInRestartLoop, minStableSeconds, parseStarts, recordStarts, type Start } from './restart-loop.ts';

const recordSchema = Type.Object({
  /** Name of the Compose project, which is part of the names of its volumes. */
  project: Type.String(),
  /** The published ports that have been offered for forwarding, such as `80/tcp`. */
  ports: Type.Array(Type.String()),
});
/** Describes the project as it was last started with success. */
export type StartRecord = Static<typeof recordSchema>;
export const startRecordFile = `${stateFolder}/started.json`;

const definedSchema = Type.Array(
  Type.Object({
    name: Type.String(),
    image: Type.String(),
    /** The service is meant to keep running. Another one has completed if it exits with 0. */
    isLasting: Type.Boolean(),
  }),
);
/** The services that must have a container. Unlike the record, this also exists if the first start has failed. */
export type DefinedServices = Static<typeof definedSchema>;
export const definedServicesFile = `${stateFolder}/services.json`;

const listSchema = Type.Array(
  Type.Object({
    Id: Type.String(),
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
  /** Whole minutes from one minute on, and Infinity from one hour on. */
  readonly uptimeSeconds: number;
  /** How often Docker has restarted the container after an exit. Read only while it has been up for less than an hour. */
  readonly restarts: number;
  /** The service has no container, and `container` is the name of the service. */
  readonly isMissing?: true;
}

export interface StackState {
  readonly containers: readonly StackContainer[];
  readonly record: StartRecord | undefined;
}

/**
 * The service check runs this every minute, and curl costs a fraction of Docker's own client. The list lacks the restart
 * counts, which are needed only if a status is in seconds or minutes.
 */
const stateScript = String.raw`for file in ${startRecordFile} ${definedServicesFile}; do
  line=; [ ! -f $file ] || read -r line <$file || :; printf '%s\n' "$line"
done
get() { curl -fsS --unix-socket /run/docker.sock "$@"; }
list=$(get "$1"); printf '%s\n' "$list"
case $list in *' second'*|*' minute'*)
  get $(printf %s "$list" | grep -oE '"Id":"[0-9a-f]{64}"' | sed -E 's,.*"(.+)",http://docker/containers/\1/json,') |
    ${recordStarts} ;;
esac`;
const listUrl = `http://docker/containers/json?all=1&filters=${encodeURIComponent(JSON.stringify({ label: projectLabels }))}`;

export class DockerNotResponding extends RyokanError {
  constructor(vmid: number) {
    super(
      'state',
      msg`[stack.noDocker] Docker does not respond in guest ${vmid}. If the guest has finished booting, check 'ryokan exec ${vmid} -- journalctl -u docker'`,
    );
  }
}

/**
 * Throws 'state' if the guest or Docker is not running. `expected` describes a project that is being started, and
 * replaces what the guest has noted about the last start.
 */
export async function readStackState(stack: Stack, expected?: DefinedServices): Promise<StackState> {
  const { code, stdout } = await tryScript(stack, stateScript, [listUrl], { maxOutputBytes: 8 * 1024 ** 2 });
  const state = code === 0 ? parseStackState(stdout, expected) : undefined;
  if (state) return state;
  throw new DockerNotResponding(stack.vmid);
}

export function parseStackState(output: string, expected?: DefinedServices): StackState | undefined {
  const [first = '', second = '', third = '', ...lines] = output.split('\n');
  const record = inspectJson<StartRecord>(recordSchema, first).value;
  const defined = expected ?? inspectJson<DefinedServices>(definedSchema, second).value ?? [];
  const starts = parseStarts(lines);
  const lasting = defined.flatMap(({ name, isLasting }) => (isLasting ? name : []));
  // Compose keeps the stopped containers of a profile that has been turned off.
  const isLeftOver = ({ name, state }: StackContainer) =>
    (state === 'stopped' || state === 'completed') && !defined.some((service) => service.name === name);
  const present = inspectJson<Listed[]>(listSchema, third)
    .value?.map((listed) => containerOf(listed, lasting, starts.get(listed.Id) ?? []))
    .filter((container) => !isLeftOver(container));
  if (!present) return undefined;
  const names = new Set(present.map(({ name }) => name));
  const containers = [
    ...present,
    ...defined.filter(({ name }) => !names.has(name)).map(missingContainer),
  ].sort((a, b) => a.name.localeCompare(b.name) || a.container.localeCompare(b.container));
  return { containers, record };
}

function missingContainer(service: DefinedServices[number]): StackContainer {
  const [name, image] = [printable(service.name, 128), printable(service.image)];
  return {
    name,
    container: name,
    image,
    state: 'stopped',
    ports: [],
    uptimeSeconds: 0,
    restarts: 0,
    isMissing: true,
  };
}

function uptimeSecondsOf(status: string): number {
  if (!/^Up (?!Less)/.test(status)) return 0;
  const [, count, unit] = /^Up (\d+|About a) (second|minute)/.exec(status) ?? [];
  return count ? (Number(count) || 1) * (unit === 'minute' ? 60 : 1) : Infinity;
}

function containerOf(listed: Listed, lasting: readonly string[], starts: readonly Start[]): StackContainer {
  const { Names, Image, State, Status, Labels, Ports } = listed;
  const name = printable(String(Labels['com.docker.compose.service']), 128);
  const code = /^(?:Exited|Restarting) \((\d{1,3})\)/.exec(Status)?.[1];
  const health = /\((?:health: )?(healthy|unhealthy|starting)\)$/.exec(Status)?.[1];
  const uptimeSeconds = uptimeSecondsOf(Status);
  const stateOf = (): StackService['state'] => {
    if (State === 'running' && isInRestartLoop(starts, uptimeSeconds)) return 'restarting';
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
    uptimeSeconds,
    restarts: starts.at(-1)?.restarts ?? 0,
  };
}

export const isLoopbackAddress = (address: string): boolean => /^127\.|^::1$/.test(address);

/** Returns undefined if the container is in order. */
export function problemOf({
  name,
  state,
  'exit-code': code,
  restarts,
  isMissing,
}: StackContainer): Text | undefined {
  if (isMissing) return msg`[stack.missing] the service '${name}' has no container. Apply the project again`;
  if (state === 'restarting' && code === undefined)
    return msg`[stack.restarted] the service '${name}' keeps exiting, and has been restarted ${restarts} times`;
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
  if (problem || (!record && containers.length === 0)) return problem;
  return containers.some(({ state }) => state !== 'completed')
    ? undefined
    : msg`[stack.nothingRuns] no service is running`;
}

/** Returns true if the container has been up too briefly to tell whether it stays up. */
export const isUnproven = ({ state, restarts, uptimeSeconds }: StackContainer): boolean =>
  restarts > 0
    ? (state === 'running' || state === 'healthy') && uptimeSeconds < minStableSeconds
    : state === 'running' && uptimeSeconds < defaultWatchSeconds;
