/** Finds the volumes whose data the services would no longer see after a change. */
import { msg, type Text } from '@ryokan/api/text.ts';
import type { Stack } from '../../guests/stack/commands.ts';
import { printable } from '../../util/text/printable.ts';
import { runFileScript } from './file-scripts.ts';
import type { Project } from './model.ts';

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

export function volumeFindings({ services, volumes = {} }: Project, used: readonly UsedVolume[]): Text[] {
  const mounted = new Set(
    services
      .flatMap((service) => service.volumes ?? [])
      .flatMap(({ type, source }) => (type === 'volume' && source ? (volumes[source]?.name ?? source) : [])),
  );
  // Compose passes an anonymous volume on to the next container of its service, unless another mount has its place.
  const isInherited = ({ service, name, target }: UsedVolume) =>
    /^[\da-f]{64}$/.test(name) &&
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
