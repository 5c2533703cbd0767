/** Lets Compose in the guest resolve a project, and reads the few fields that Ryokan needs. */

import { ParameterError } from '@ryokan/api/errors.ts';
import { type Static, type TSchema, Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { errorSummary, type Stack, tryScript } from '../../guests/stack/commands.ts';
import { type DefinedServices, isLoopbackAddress } from '../../guests/stack/containers.ts';
import { inspectJson } from '../../host/records/json-record.ts';
import { printable } from '../../util/text/printable.ts';
import { ServiceFailure } from './failure.ts';
import { type Staged, withStagedFiles } from './staging.ts';
import { missingVariablesText } from './variables.ts';

const { Optional } = Type;
const text = () => Optional(Type.String());
const list = <S extends TSchema>(item: S) => Optional(Type.Array(item));
const named = <S extends TSchema>(item: S) => Optional(Type.Record(Type.String(), item));

const serviceSchema = Type.Object({
  image: text(),
  build: Optional(Type.Object({})),
  pull_policy: text(),
  restart: text(),
  scale: Optional(Type.Integer()),
  deploy: Optional(Type.Object({ replicas: Optional(Type.Integer()) })),
  healthcheck: Optional(Type.Object({})),
  ports: list(Type.Object({ host_ip: text(), target: Type.Integer(), published: text(), protocol: text() })),
  volumes: list(Type.Object({ type: text(), source: text(), target: text() })),
  // Compose 2.29 has changed these from strings to objects.
  devices: list(Type.Union([Type.String(), Type.Object({ source: Type.String() })])),
});
const resource = { name: text(), external: Optional(Type.Boolean()) };
const modelSchema = Type.Object({
  name: Type.String(),
  services: named(serviceSchema),
  volumes: named(Type.Object(resource)),
  networks: named(
    Type.Object({
      ...resource,
      ipam: Optional(Type.Object({ config: list(Type.Object({ subnet: text() })) })),
    }),
  ),
  secrets: named(Type.Object({ file: text() })),
  configs: named(Type.Object({ file: text() })),
});

export type Service = Static<typeof serviceSchema> & { readonly name: string };

export interface Project extends Omit<Static<typeof modelSchema>, 'services'> {
  readonly services: readonly Service[];
  readonly unsetVariables: readonly string[];
}

/** Throws a ParameterError if a required variable is missing, and a ServiceFailure if Compose rejects anything else. */
export async function resolveProject(stack: Stack, staged: Staged): Promise<Project> {
  const script = withStagedFiles(staged, 'docker compose config --format json');
  const { code, stdout, stderr } = await tryScript(stack, script, [], { maxOutputBytes: 8 * 1024 ** 2 });
  const project = code === 0 ? parseProject(stdout, stderr) : undefined;
  if (project) return project;
  const missing = /required variable (\w{1,100}) is missing a value/.exec(stderr)?.[1];
  if (missing)
    throw new ParameterError({
      compose: missingVariablesText([missing]),
    });
  throw new ServiceFailure(msg`[stack.rejected] Compose cannot read the project`, errorSummary(stderr));
}

export function parseProject(stdout: string, stderr: string): Project | undefined {
  // Compose doubles each dollar sign, so that it can read its output again.
  const model = inspectJson<Static<typeof modelSchema>>(
    modelSchema,
    stdout.replaceAll('$$', () => '$'),
  ).value;
  const unset = stderr.match(/(?<=The \\?")\w{1,100}(?=\\?" variable is not set)/g) ?? [];
  const services = Object.entries(model?.services ?? {}).map(([name, service]) => ({
    ...service,
    name: printable(name, 128),
  }));
  return model && { ...model, services, unsetVariables: [...new Set(unset)].sort() };
}

export interface PublishedPort {
  readonly service: string;
  readonly port: number;
  readonly proto: 'tcp' | 'udp';
  /** Empty for all addresses of the guest. */
  readonly address: string;
}

/** Leaves out the ports for which Docker picks a new number at each start. */
export const publishedPorts = ({ services }: Project): PublishedPort[] =>
  services.flatMap(({ name, ports = [] }) =>
    ports.flatMap(({ published = '', protocol: proto = 'tcp', host_ip: address = '' }) => {
      const port = Number.parseInt(published, 10);
      const isKnown = port > 0 && port < 65_536 && (proto === 'tcp' || proto === 'udp');
      return isKnown ? { service: name, port, proto, address: address.replace(/^0\.0\.0\.0$/, '') } : [];
    }),
  );

export const isReachable = ({ address }: PublishedPort): boolean => !isLoopbackAddress(address);

/** Returns true if the service has not done its job when it exits with 0. */
const isLasting = ({ restart = '', ports, healthcheck }: Service): boolean =>
  /^(?:always|unless)/.test(restart) || ports !== undefined || healthcheck !== undefined;

export const definedServices = ({ services }: Project): DefinedServices =>
  services
    .filter(({ scale, deploy }) => (scale ?? deploy?.replicas) !== 0)
    .map((service) => ({ name: service.name, image: service.image ?? '', isLasting: isLasting(service) }));

export const externalNames = (resources: Project['volumes'] = {}): string[] =>
  Object.entries(resources).flatMap(([key, { name = key, external }]) => (external ? name : []));
