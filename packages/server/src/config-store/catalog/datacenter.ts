/** Options, firewalls, certificates and monitoring of the datacenter and its nodes. */
import { Type } from '@ryokan/api/schema/types.ts';
import { defineDocument } from './define.ts';
import { ofNode, secret, setting, workingState } from './policies.ts';

export const datacenterDocuments = {
  datacenterOptions: defineDocument({
    path: 'datacenter.cfg',
    ...setting,
    onJoin: 'replace',
    shown: { to: ['Sys.Audit'] },
  }),
  nodeOptions: defineDocument({ path: 'nodes/{node}/config', ...ofNode, shown: { to: ['Sys.Audit'] } }),
  clusterFirewall: defineDocument({
    path: 'firewall/cluster.fw',
    ...setting,
    onJoin: 'replace',
    shown: { to: ['Sys.Audit'] },
  }),
  nodeFirewall: defineDocument({ path: 'nodes/{node}/host.fw', ...ofNode, shown: { to: ['Sys.Audit'] } }),
  webFingerprint: defineDocument({ path: 'nodes/{node}/web-fingerprint', ...ofNode }),
  certificateConfirmation: defineDocument({
    path: 'nodes/{node}/.pveproxy-ssl.pem.confirmed',
    ...ofNode,
    onRestore: 'drop',
  }),
  acmePlugins: defineDocument({ path: 'priv/acme/plugins.cfg', ...secret, onJoin: 'merge' }),
  acmeAccount: defineDocument({
    path: 'priv/acme/{word}',
    ...secret,
    onJoin: 'merge',
    schema: Type.Object({ directory: Type.String(), location: Type.String(), key: Type.String() }),
    onDamage: 'refuse',
  }),
  notifications: defineDocument({
    path: 'notifications.cfg',
    ...setting,
    onJoin: 'replace',
    shown: { to: ['Mapping.Audit'], everywhere: true, namesOnly: true },
  }),
  notificationSecrets: defineDocument({ path: 'priv/notifications.cfg', ...secret, onJoin: 'replace' }),
  /** The test messages of the alert setup. A destination is a digest that covers the secret URL of a webhook. */
  alertTests: defineDocument({
    path: 'priv/alert-tests.json',
    ...secret,
    onJoin: 'discard',
    schema: Type.Object({
      tests: Type.Array(
        Type.Object({ target: Type.String(), destination: Type.String(), isConfirmed: Type.Boolean() }),
      ),
    }),
    onDamage: 'reset',
  }),
  templateConfirmation: defineDocument({
    path: 'notification-templates/default/.{id}.confirmed',
    ...setting,
    onJoin: 'add',
  }),
  metricServers: defineDocument({
    path: 'status.cfg',
    ...setting,
    onJoin: 'replace',
    shown: { to: ['Sys.Audit'], everywhere: true, namesOnly: true },
  }),
  metricCredential: defineDocument({ path: 'priv/metricserver/{id}.pw', ...secret, onJoin: 'replace' }),
  healthMutes: defineDocument({
    path: 'health/mutes.json',
    ...setting,
    onJoin: 'replace',
    schema: Type.Record(Type.String(), Type.Object({ subject: Type.Optional(Type.String()) })),
    onDamage: 'reset',
    indent: 1,
  }),
  healthSummary: defineDocument({
    path: 'health/summary.json',
    ...setting,
    onJoin: 'replace',
    schema: Type.Object({ schedule: Type.String(), last: Type.Optional(Type.Number()) }),
    onDamage: 'reset',
  }),
  healthHeartbeat: defineDocument({
    path: 'priv/health-heartbeat.json',
    ...secret,
    onJoin: 'replace',
    schema: Type.Object({ url: Type.String(), reach: Type.String() }),
    onDamage: 'refuse',
  }),
  lastFailovers: defineDocument({
    path: 'health/failovers.json',
    ...workingState,
    schema: Type.Record(
      Type.String(),
      Type.Object({ time: Type.Number(), guests: Type.Array(Type.Number()) }),
    ),
    onDamage: 'reset',
  }),
  healthLedger: defineDocument({
    path: 'health/open.json',
    ...workingState,
    schema: Type.Object({}),
    onDamage: 'reset',
  }),
};
