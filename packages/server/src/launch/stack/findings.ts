/** Names what will go wrong in a project that Compose accepts. These are warnings, because each can be intended. */
import { posix } from 'node:path';
import { stackFolder } from '@ryokan/api/schema/images/stack.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { runScript, type Stack } from '../../guests/stack/commands.ts';
import { portKey, programOfSocket } from '../../network/port-rules.ts';
import { printable } from '../../util/text/printable.ts';
import { findOverlap, localNetworks } from './engine.ts';
import { type Project, publishedPorts } from './model.ts';
import { type Staged, withStagedFiles } from './staging.ts';

export interface GuestFacts {
  readonly missingPaths: ReadonlySet<string>;
  /** The symbolic links on the way to a used path whose targets do not exist. */
  readonly brokenLinks: ReadonlySet<string>;
  /** The programs other than Docker that listen in the guest, by `portKey`. */
  readonly usedPorts: ReadonlyMap<string, string | undefined>;
  /** The networks of the node. */
  readonly networks: readonly string[];
}

interface UsedPath {
  readonly path: string;
  readonly kind: 'folder' | 'file' | 'device';
}

/** Shortens a list for a message. */
export const listed = (items: Iterable<string>): string => {
  const unique = [...new Set(items)];
  return printable([...unique.slice(0, 20), ...(unique.length > 20 ? ['…'] : [])].join(', '), 1000);
};

const looksLikeFile = (path: string): boolean =>
  /(?:^|[^/])\.(?!d$)[a-z][a-z\d]{0,5}$|\/\.env$|[a-z]file$/.test(path) && !/\.(?:com|org|net)$/.test(path);

export function usedPaths({ services, secrets = {}, configs = {} }: Project): UsedPath[] {
  const mounts = services.flatMap(({ volumes = [], devices = [] }): UsedPath[] => [
    ...volumes.flatMap(({ type, source: path, target = '' }): UsedPath[] => {
      if (type !== 'bind' || !path) return [];
      return [
        { path, kind: path.startsWith('/dev/') ? 'device' : looksLikeFile(target) ? 'file' : 'folder' },
      ];
    }),
    ...devices.map((device): UsedPath => {
      const [path = ''] = typeof device === 'string' ? device.split(':') : [device.source];
      return { path, kind: 'device' };
    }),
  ]);
  const files = Object.values({ ...secrets, ...configs }).flatMap((entry): UsedPath[] =>
    entry?.file ? [{ path: entry.file, kind: 'file' }] : [],
  );
  return [...mounts, ...files].filter(({ path }) => path.startsWith('/'));
}

export async function readGuestFacts(stack: Stack, staged: Staged, project: Project): Promise<GuestFacts> {
  // The socket appears only when the guest has booted.
  const paths = usedPaths(project).flatMap(({ path }) => (path.endsWith('/docker.sock') ? [] : `${path}\0`));
  const script = `ss -Hltunp | grep -v '"docker' || :; printf '\\0'
xargs -0r sh -c 'for path; do
  found=$path; until [ -e "$found" ] || [ -L "$found" ]; do found=$(dirname "$found"); done
  if [ ! -e "$found" ]; then printf "@%s\\0" "$found"; elif [ "$found" != "$path" ]; then printf "%s\\0" "$path"; fi
done' sh`;
  const output = await runScript(stack, withStagedFiles(staged, script), [], { input: paths.join('') });
  const [sockets = '', ...missing] = output.split('\0');
  const ports = [...sockets.matchAll(/^(tcp|udp) +\S+ +\d+ +\d+ +\S+:(\d+) .*/gm)].map(
    ([line, proto = '', port]) => [portKey({ proto, port: Number(port) }), programOfSocket(line)] as const,
  );
  return {
    missingPaths: new Set(missing.filter((path) => path.startsWith('/'))),
    brokenLinks: new Set(missing.flatMap((path) => (path.startsWith('@') ? path.slice(1) : []))),
    usedPorts: new Map(ports),
    networks: await localNetworks(stack.services),
  };
}

const isWindowsPath = (path: string): boolean => path.includes('\\');
const shownPath = (path: string): string =>
  path.startsWith(`${stackFolder}/`) ? `./${posix.relative(stackFolder, path)}` : path;

function pathFindings(project: Project, { missingPaths, brokenLinks }: GuestFacts): (Text | false)[] {
  const missing = (wanted: UsedPath['kind']) =>
    usedPaths(project)
      .filter(({ path, kind }) => kind === wanted && missingPaths.has(path) && !isWindowsPath(path))
      .map(({ path }) => shownPath(path));
  // Docker creates these at the first start, so they are wrong even if they exist.
  const windowsPaths = usedPaths(project).flatMap(({ path }) => (isWindowsPath(path) ? shownPath(path) : []));
  const [files, devices] = [missing('file'), missing('device')];
  // A missing folder inside the project is how most files ask for a place for their data.
  const folders = missing('folder').filter((path) => path.startsWith('/'));
  return [
    files.length > 0 &&
      msg`[stack.missingFiles] These files do not exist in the guest, and Docker would create folders in their place: ${listed(files)}. Put them into the project's folder.`,
    folders.length > 0 &&
      msg`[stack.missingFolders] These folders will start empty on the guest's disk, because the node's folders are not visible there: ${listed(folders)}`,
    brokenLinks.size > 0 &&
      msg`[stack.brokenLinks] These symbolic links point to files that were not copied into the guest: ${listed([...brokenLinks].map(shownPath))}. Replace each link with its target.`,
    windowsPaths.length > 0 &&
      msg`[stack.backslashes] A backslash does not separate folders in the guest, so Docker mounts an empty folder instead of your files: ${listed(windowsPaths)}. Use slashes, as in ./data.`,
    devices.length > 0 &&
      msg`[stack.missingDevices] The guest does not have these devices: ${listed(devices)}. Pass them to it with the option 'device' or 'vpn'.`,
  ];
}

function portFindings(project: Project, { usedPorts }: GuestFacts): (Text | false)[] {
  const ports = publishedPorts(project);
  const label = ({ port, proto }: (typeof ports)[number]) => `${port}/${proto}`;
  const used = ports
    .filter((port) => usedPorts.has(portKey(port)))
    .map((port) => `${label(port)} (${usedPorts.get(portKey(port)) ?? 'kernel'})`);
  const shared = [...Map.groupBy(ports, label)].flatMap(([name, same]) => {
    const addresses = new Set(same.map(({ address }) => address));
    const isRival = addresses.has('') || addresses.size < same.length;
    return isRival && new Set(same.map(({ service }) => service)).size > 1 ? name : [];
  });
  const random = project.services.filter(({ ports = [] }) => ports.some(({ published }) => !published));
  return [
    used.length > 0 &&
      msg`[stack.portsUsed] Other programs in the guest use these ports: ${listed(used)}. Publish other ports.`,
    shared.length > 0 &&
      msg`[stack.portsShared] Several services publish the same port, and only one of them can start: ${listed(shared)}`,
    random.length > 0 &&
      msg`[stack.portsRandom] These services get another port at each start, which is not forwarded: ${listed(random.map(({ name }) => name))}. Specify one, as in 8080:80.`,
  ];
}

export const keptFinding = (paths: readonly string[]): Text =>
  msg`[stack.keptInGuest] These have changed in the guest, so your copies are not used: ${listed(paths)}. To replace a file, use 'ryokan cp'.`;

export const variablesFinding = (names: readonly string[]): Text =>
  msg`[stack.variablesReplaced] Your .env changes or removes these variables of the stack: ${listed(names)}. If their present values come from another file, specify it with --env-file.`;

export function findingsOf(project: Project, facts: GuestFacts): Text[] {
  const { unsetVariables, networks = {} } = project;
  const overlapping = Object.values(networks)
    .flatMap((network) => network?.ipam?.config ?? [])
    .flatMap(({ subnet }) => (subnet && findOverlap(subnet, facts.networks) ? subnet : []));
  return [
    unsetVariables.length > 0 &&
      msg`[stack.unsetVariables] These variables are not set, and will be empty: ${listed(unsetVariables)}. Set them in the file .env.`,
    ...pathFindings(project, facts),
    ...portFindings(project, facts),
    overlapping.length > 0 &&
      msg`[stack.subnetOverlaps] These subnets of the file overlap a network of the node, which the services may be unable to reach: ${listed(overlapping)}`,
  ].filter((finding) => finding !== false);
}
