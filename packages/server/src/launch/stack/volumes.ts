/** Finds the volumes whose data the services would no longer see after a change, and returns them if it goes back. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { projectLabels } from '@ryokan/api/schema/images/stack.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { forServices, runScript, type Stack } from '../../guests/stack/commands.ts';
import { listContainerIds } from '../../guests/stack/layout.ts';
import { printable } from '../../util/text/printable.ts';
import { runFileScript } from './file-scripts.ts';
import type { Project } from './model.ts';
import { composeCreate } from './start.ts';

export interface UsedVolume {
  readonly service: string;
  /** The number of the service's container. Each replica has its own anonymous volumes. */
  readonly replica: number;
  /** Docker's name of the volume. */
  readonly name: string;
  readonly target: string;
}

const maxFindings = 20;

/** Returns the volumes of the present containers that are not empty. */
export async function readUsedVolumes(stack: Stack): Promise<UsedVolume[]> {
  const format = `{{$service := index .Config.Labels "com.docker.compose.service"}}{{$replica := index .Config.Labels "com.docker.compose.container-number"}}{{range .Mounts}}{{if eq .Type "volume"}}{{println $service $replica .Name .Source .Destination}}{{end}}{{end}}`;
  // A container can disappear between the list and the inspection.
  const script = `{ inspectContainers "$1" || :; } | while read -r service replica name source target; do
  [ -z "$name" ] || [ -z "$(find "$source" -mindepth 1 -print -quit)" ] || echo "$service $replica $name $target"
done`;
  const output = await runFileScript(stack, script, [format]);
  return [...output.matchAll(/^(\S+) (\d{1,9}) (\S+) (.+)$/gm)].map(
    ([, service = '', replica, name = '', target = '']) => ({
      service,
      replica: Number(replica),
      name,
      target,
    }),
  );
}

const isAnonymous = (name: string): boolean => /^[\da-f]{64}$/.test(name);

/**
 * Replaces the stopped containers of a service with a placeholder for each replica, which has that replica's volumes.
 * A Compose file could not express this, because it gives all replicas the same mounts. No volume is removed.
 */
async function createPlaceholders(
  stack: Stack,
  service: string,
  volumes: readonly UsedVolume[],
): Promise<void> {
  const remove = `ids=$(${listContainerIds} --filter "label=com.docker.compose.service=$1"); [ -n "$ids" ] || exit 0
docker inspect -f '{{.Image}} {{index .Config.Labels "com.docker.compose.project"}}' $ids; docker rm $ids >/dev/null`;
  const [image, project] = (await runScript(stack, remove, [service], forServices)).split(/\s/);
  if (!image) return;
  for (const [replica, own] of Map.groupBy(volumes, (volume) => volume.replica)) {
    const labels = Object.entries({
      project,
      service,
      'container-number': replica,
      'config-hash': 'placeholder',
    }).map(([name, value]) => `com.docker.compose.${name}=${value}`);
    const args = [
      ...[...projectLabels, ...labels].map((label) => `--label=${label}`),
      // Docker reads this option as a line of CSV.
      ...own.map(({ name, target }) => `--mount=source=${name},"target=${target.replaceAll('"', '""')}"`),
    ];
    await runScript(stack, 'docker create --pull never "$@" true', [...args, image], forServices);
  }
}

/**
 * Gives the recreated containers the anonymous volumes that they had `before`. Compose passes such a volume on only from
 * a container to its successor, so a service that the change has renamed or given another mount would start empty.
 */
export async function remountVolumes(stack: Stack, before: readonly UsedVolume[]): Promise<void> {
  const findLost = async () => {
    const used = new Set((await readUsedVolumes(stack)).map(({ service, name }) => `${service} ${name}`));
    return before.filter(({ service, name }) => isAnonymous(name) && !used.has(`${service} ${name}`));
  };
  const lost = await findLost();
  if (lost.length === 0) return;
  for (const service of new Set(lost.map((volume) => volume.service))) {
    const own = before.filter((volume) => volume.service === service && isAnonymous(volume.name));
    await createPlaceholders(stack, service, own);
  }
  await runScript(stack, composeCreate, [], forServices);
  const [left] = await findLost();
  if (left)
    throw new RyokanError(
      'failed',
      msg`[stack.volumeNotRemounted] the service '${printable(left.service)}' did not get its data in ${printable(left.target)} back. The data is in the volume ${left.name}`,
    );
}

export function volumeFindings({ services, volumes = {} }: Project, used: readonly UsedVolume[]): Text[] {
  const mounted = new Set(
    services
      .flatMap((service) => service.volumes ?? [])
      .flatMap(({ type, source }) => (type === 'volume' && source ? (volumes[source]?.name ?? source) : [])),
  );
  // Compose passes an anonymous volume on to the next container of its service, unless another mount has its place.
  const isInherited = ({ service, name, target }: UsedVolume) =>
    isAnonymous(name) &&
    services.some(
      (next) =>
        next.name === service && !next.volumes?.some((mount) => mount.target === target && mount.source),
    );
  const left = used.filter((volume) => !mounted.has(volume.name) && !isInherited(volume));
  return [...new Map(left.map((volume) => [volume.name, volume])).values()]
    .slice(0, maxFindings)
    .map((volume) => {
      const [name, service, target] = [
        printable(volume.name),
        printable(volume.service),
        printable(volume.target),
      ];
      return msg`[stack.volumeLeft] The data in ${target} of the service '${service}' will no longer be used. It stays in the volume ${name}. To keep using it, mount a volume that is defined with 'external: true' and 'name: ${name}'.`;
    });
}
