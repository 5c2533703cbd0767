/** Finds the volumes whose data the services would no longer see after a change, and returns them if it goes back. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { forServices, runScript, type Stack } from '../../guests/stack/commands.ts';
import { printable } from '../../util/text/printable.ts';
import { runFileScript } from './file-scripts.ts';
import type { Project } from './model.ts';
import { composeCreate, composeCreateFrom } from './start.ts';

export interface UsedVolume {
  readonly service: string;
  /** Docker's name of the volume. */
  readonly name: string;
  readonly target: string;
}

const maxFindings = 20;

/** Returns the volumes of the present containers that are not empty. */
export async function readUsedVolumes(stack: Stack): Promise<UsedVolume[]> {
  const format = `{{$service := index .Config.Labels "com.docker.compose.service"}}{{range .Mounts}}{{if eq .Type "volume"}}{{println $service .Name .Source .Destination}}{{end}}{{end}}`;
  // A container can disappear between the list and the inspection.
  const script = `{ inspectContainers "$1" || :; } | while read -r service name source target; do
  [ -z "$name" ] || [ -z "$(find "$source" -mindepth 1 -print -quit)" ] || echo "$service $name $target"
done`;
  const output = await runFileScript(stack, script, [format]);
  return [...output.matchAll(/^(\S+) (\S+) (.+)$/gm)].map(([, service = '', name = '', target = '']) => ({
    service,
    name,
    target,
  }));
}

const isAnonymous = (name: string): boolean => /^[\da-f]{64}$/.test(name);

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
  const services = [...Map.groupBy(lost, ({ service }) => service)].map(([service, volumes]) => [
    service,
    { volumes: volumes.map(({ name, target }) => ({ type: 'volume', source: name, target })) },
  ]);
  const override = {
    services: Object.fromEntries(services),
    volumes: Object.fromEntries(lost.map(({ name }) => [name, { external: true, name }])),
  };
  // The second run makes the containers match the project's files again, and they inherit the volumes.
  const script = `folder=$(mktemp -d); trap 'rm -r "$folder"' EXIT
cat >"$folder/volumes.json"; docker compose config --format json >"$folder/project.json"
${composeCreateFrom('--project-directory . -f "$folder/project.json" -f "$folder/volumes.json"')}
${composeCreate}`;
  const input = JSON.stringify(override).replaceAll('$', () => '$$');
  await runScript(stack, script, [], { ...forServices, input });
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
