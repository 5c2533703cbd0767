/** API methods for the servers to which the nodes send metrics, and for the Prometheus endpoint. */
import { defineMethod } from '../../method.ts';
import { Bit, Bytes, Digest, Enum, Format, Null, Texts, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const audits = { perm: '/', privs: ['Sys.Audit'] } as const;
const modifies = { perm: '/', privs: ['Sys.Modify'] } as const;

const id = Format('pve-configid', { description: 'Name of the metric server.' });
const flag = (isOn: boolean, description: string) => Optional(Type.Boolean({ default: isOn, description }));

const common = {
  server: Format('address', { description: 'Host name or IP address.' }),
  port: Type.Integer({ minimum: 1, maximum: 65_536, description: 'Port.' }),
  disable: flag(false, 'Do not send metrics to this server.'),
};

const socketOptions = {
  mtu: Optional(
    Type.Integer({ minimum: 512, maximum: 65_536, default: 1500, description: 'MTU for UDP packets.' }),
  ),
  timeout: Optional(
    Type.Integer({ minimum: 0, default: 1, description: 'Timeout of the connection test, in seconds.' }),
  ),
};

const influxdb = {
  influxdbproto: Optional(
    Enum(['udp', 'http', 'https'], { default: 'udp', description: 'InfluxDB: protocol.' }),
  ),
  organization: Optional(Type.String({ description: 'InfluxDB over HTTP: organization. Default: proxmox.' })),
  bucket: Optional(Type.String({ description: 'InfluxDB over HTTP: bucket or database. Default: proxmox.' })),
  token: Optional(
    Type.String({
      secret: true,
      description: 'InfluxDB over HTTP: access token, or USER:PASSWORD for version 1.8. Stored separately.',
    }),
  ),
  'api-path-prefix': Optional(
    Type.String({ description: 'InfluxDB over HTTP: path before /api/v2, for a reverse proxy.' }),
  ),
  'max-body-size': Optional(
    Type.Integer({
      minimum: 1,
      default: 25_000_000,
      description: 'InfluxDB over HTTP: maximum size of a request, in bytes.',
    }),
  ),
  'verify-certificate': flag(true, 'InfluxDB over HTTPS: verify the certificate of the server.'),
};

const graphite = {
  proto: Optional(Enum(['udp', 'tcp'], { description: 'Graphite: protocol. Default: udp.' })),
  path: Optional(Format('graphite-path', { description: 'Graphite: root of the paths. Default: proxmox.' })),
};

const opentelemetry = {
  'otel-protocol': Optional(
    Enum(['http', 'https'], { default: 'https', description: 'OpenTelemetry: protocol.' }),
  ),
  'otel-path': Optional(Type.String({ default: '/v1/metrics', description: 'OpenTelemetry: URL path.' })),
  'otel-headers': Optional(
    Type.String({
      secret: true,
      maxLength: 1024,
      description: 'OpenTelemetry: HTTP headers, as a JSON object in base64. Stored separately.',
    }),
  ),
  'otel-resource-attributes': Optional(
    Type.String({
      maxLength: 1024,
      description: 'OpenTelemetry: additional resource attributes, as a JSON object in base64.',
    }),
  ),
  'otel-compression': Optional(
    Enum(['none', 'gzip'], { default: 'gzip', description: 'OpenTelemetry: compression of requests.' }),
  ),
  'otel-max-body-size': Optional(
    Type.Integer({
      minimum: 1024,
      default: 10_000_000,
      description: 'OpenTelemetry: maximum size of a request, in bytes.',
    }),
  ),
  'otel-timeout': Optional(
    Type.Integer({
      minimum: 1,
      maximum: 10,
      default: 5,
      description: 'OpenTelemetry: timeout of the connection test, in seconds.',
    }),
  ),
  'otel-verify-ssl': flag(true, 'OpenTelemetry: verify the certificate of the server.'),
};

/** The options of each type of server. */
export const metricServerFields = {
  graphite: { ...common, ...socketOptions, ...graphite },
  influxdb: { ...common, ...socketOptions, ...influxdb },
  opentelemetry: { ...common, ...opentelemetry },
};

export type MetricServerType = keyof typeof metricServerFields;

export const metricServerOptions = Type.Object({
  ...common,
  ...socketOptions,
  ...influxdb,
  ...graphite,
  ...opentelemetry,
});

export const metricsIndex = defineMethod({
  id: 'cluster.metrics.index',
  verb: 'GET',
  path: '/cluster/metrics',
  description: 'Directory of metrics.',
  params: Type.Object({}),
  returns: Type.Array(Type.Object({ name: Type.String() })),
  permission: { user: 'all' },
});

export const metricServerList = defineMethod({
  id: 'cluster.metrics.server.list',
  verb: 'GET',
  path: '/cluster/metrics/server',
  description: 'Lists the metric servers.',
  params: Type.Object({}),
  returns: Type.Array(
    Type.Object({
      id: Type.String(),
      type: Type.String(),
      server: Type.String(),
      port: Type.Integer(),
      disable: Bit(),
      credentials: Optional(Bit('Extension: a token or HTTP headers are stored.')),
    }),
  ),
  permission: audits,
  cli: { command: 'ryokan metrics list', columns: ['id', 'type', 'server', 'port', 'disable'] },
});

export const metricServerGet = defineMethod({
  id: 'cluster.metrics.server.get',
  verb: 'GET',
  path: '/cluster/metrics/server/{id}',
  description: 'Configuration of a metric server, without its token and HTTP headers.',
  params: Type.Object({ id }),
  returns: Type.Object({ type: Type.String(), digest: Type.String() }, { additionalProperties: true }),
  permission: audits,
  cli: { command: 'ryokan metrics show', args: ['id'] },
});

export const metricServerCreate = defineMethod({
  id: 'cluster.metrics.server.create',
  verb: 'POST',
  path: '/cluster/metrics/server/{id}',
  dryRun: 'documents',
  description: 'Adds a metric server. Tests the connection first, unless the server is disabled.',
  params: Type.Object({
    id,
    type: Enum(['graphite', 'influxdb', 'opentelemetry'], { description: 'Type of the server.' }),
    ...metricServerOptions.properties,
  }),
  returns: Null(),
  permission: modifies,
  cli: { command: 'ryokan metrics add', args: ['id'] },
});

export const metricServerUpdate = defineMethod({
  id: 'cluster.metrics.server.update',
  verb: 'PUT',
  path: '/cluster/metrics/server/{id}',
  dryRun: 'documents',
  description: 'Changes a metric server. Tests the connection first, unless the server is disabled.',
  params: Type.Object({
    id,
    ...metricServerOptions.properties,
    // Proxmox VE requires these two in every change.
    server: Optional(common.server),
    port: Optional(common.port),
    delete: Optional(Format('pve-configid-list', { maxLength: 4096, description: 'Options to reset.' })),
    digest: Optional(Digest()),
  }),
  returns: Null(),
  permission: modifies,
  cli: { command: 'ryokan metrics set', args: ['id'] },
});

export const metricServerDelete = defineMethod({
  id: 'cluster.metrics.server.delete',
  verb: 'DELETE',
  path: '/cluster/metrics/server/{id}',
  dryRun: 'documents',
  description: 'Removes a metric server and its credentials.',
  params: Type.Object({ id }),
  returns: Null(),
  permission: modifies,
  cli: { command: 'ryokan metrics remove', args: ['id'] },
});

export const metricServerStatus = defineMethod({
  id: 'cluster.metrics.status',
  verb: 'GET',
  path: '/cluster/metrics/status',
  description: 'Shows whether the metrics of each node reach each enabled metric server.',
  params: Type.Object({ 'local-only': flag(false, 'Only this node.') }),
  returns: Type.Array(
    Type.Object({
      id: Type.String(),
      node: Type.String(),
      state: Enum(['waiting', 'ok', 'failing', 'unknown'], {
        description: '`waiting` before the first attempt has ended; `unknown` if the node does not respond.',
      }),
      error: Optional(Type.String()),
      'last-success': Optional(Type.Integer({ renderer: 'timestamp' })),
      'failing-since': Optional(Type.Integer({ renderer: 'timestamp' })),
      buffered: Optional(Bytes('Data that has yet to be sent.')),
      dropped: Optional(Bytes('Data that was discarded since the node started or the server was changed.')),
      texts: Texts(),
    }),
  ),
  permission: audits,
  extension: true,
  cli: {
    command: 'ryokan metrics status',
    columns: ['id', 'node', 'state', 'last-success', 'buffered', 'dropped', 'error'],
  },
});

export const prometheusMetrics = defineMethod({
  id: 'cluster.metrics.prometheus',
  verb: 'GET',
  path: '/cluster/metrics/prometheus',
  description:
    'Metrics of the whole cluster in the text format of Prometheus. Objects that the caller cannot view are omitted.',
  params: Type.Object({}),
  returns: Type.String({ description: 'Sent as plain text, without the JSON envelope.' }),
  permission: audits,
  extension: true,
});
