/** API methods for the UPS and the temperature sensors of a node. */
import { defineMethod } from '../../method.ts';
import { Enum, Node, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const params = Type.Object({ node: Node() });
const permission = { perm: '/nodes/{node}', privs: ['Sys.Audit'] } as const;

export const upsDefaults = { shutdown: 'cluster', timeout: 120, reserve: 180 } as const;

const source = '[\\w.-]{1,64}@(?:[\\w.-]{1,253}|\\[[0-9a-fA-F:.]{2,45}\\])(?::[1-9]\\d{0,4})?';

/** The fields of the node option `ups`. */
export const upsFields = Type.Object({
  source: Type.String({
    defaultKey: true,
    pattern: `${source}(?:;${source}){0,3}`,
    description: 'The UPS on a NUT server, as NAME@HOST[:PORT]. Separate redundant units with semicolons.',
  }),
  shutdown: Optional(
    Enum(['cluster', 'node', 'none'], {
      default: upsDefaults.shutdown,
      description: 'What to shut down before the battery is empty.',
    }),
  ),
  timeout: Optional(
    Type.Integer({
      minimum: 10,
      maximum: 7200,
      default: upsDefaults.timeout,
      description: 'Seconds that the guests need to shut down.',
    }),
  ),
  reserve: Optional(
    Type.Integer({
      minimum: 60,
      maximum: 7200,
      default: upsDefaults.reserve,
      description: 'Seconds of battery runtime that must remain after the timeout.',
    }),
  ),
  after: Optional(
    Type.Integer({
      minimum: 0,
      maximum: 86_400,
      description: 'Shut down after this many seconds on battery at the latest.',
    }),
  ),
});

export const nodeUps = defineMethod({
  id: 'nodes.ups',
  verb: 'GET',
  path: '/nodes/{node}/ups',
  extension: true,
  description: 'State of each UPS in the node option `ups`.',
  params,
  returns: Type.Array(
    Type.Object({
      source: Type.String(),
      state: Enum(['online', 'battery', 'critical', 'unknown'], {
        description: 'critical: the UPS cannot supply the node for much longer.',
      }),
      status: Optional(Type.String({ description: 'The flags of NUT, such as `OL CHRG`.' })),
      model: Optional(Type.String()),
      charge: Optional(Type.Number({ description: 'Battery charge in percent.' })),
      runtime: Optional(Type.Number({ description: 'Remaining battery runtime in seconds.' })),
      load: Optional(Type.Number({ description: 'Load in percent.' })),
      error: Optional(Type.String({ description: 'Why the UPS cannot be read.' })),
      texts: Texts(),
    }),
  ),
  permission,
  proxyTo: 'node',
  cli: {
    command: 'pvenode ups',
    columns: ['source', 'state', 'charge', 'runtime', 'load', 'model', 'error'],
    ifEmpty: "No UPS is configured. Add one with 'pvenode config set --ups NAME@HOST'.",
  },
});

export const nodeTemperatures = defineMethod({
  id: 'nodes.temperatures',
  verb: 'GET',
  path: '/nodes/{node}/temperatures',
  extension: true,
  description: 'Temperatures that the hardware monitoring drivers of the kernel report, in degrees Celsius.',
  params,
  returns: Type.Array(
    Type.Object({
      chip: Type.String({ description: 'The driver and its device.' }),
      sensor: Type.String(),
      celsius: Type.Number(),
      high: Optional(Type.Number({ description: 'Upper limit of normal operation.' })),
      critical: Optional(Type.Number()),
    }),
  ),
  permission,
  proxyTo: 'node',
  cli: {
    command: 'pvenode temperatures',
    columns: ['chip', 'sensor', 'celsius', 'high', 'critical'],
    ifEmpty: 'The kernel reports no temperature sensors on this node.',
  },
});
