/** The options of each firewall level and the type of their values. */
import { nodeBooleanOptions } from '@ryokan/api/schema/firewall.ts';
import type { OptionKinds } from './options.ts';

export const guestOptions: OptionKinds = {
  enable: 'switch',
  dhcp: 'switch',
  ipfilter: 'switch',
  macfilter: 'switch',
  ndp: 'switch',
  radv: 'switch',
  policy_in: 'text',
  policy_out: 'text',
  log_level_in: 'text',
  log_level_out: 'text',
};

export const nodeOptions: OptionKinds = {
  ...Object.fromEntries(Object.keys(nodeBooleanOptions).map((key) => [key, 'switch' as const])),
  log_level_in: 'text',
  log_level_out: 'text',
  log_level_forward: 'text',
  smurf_log_level: 'text',
  tcp_flags_log_level: 'text',
  nf_conntrack_helpers: 'text',
  nf_conntrack_max: 'number',
  nf_conntrack_tcp_timeout_established: 'number',
  nf_conntrack_tcp_timeout_syn_recv: 'number',
  protection_synflood_rate: 'number',
  protection_synflood_burst: 'number',
};

export const vnetOptions: OptionKinds = {
  enable: 'switch',
  policy_forward: 'text',
  log_level_forward: 'text',
};

export const clusterOptions: OptionKinds = {
  enable: 'number',
  ebtables: 'switch',
  log_ratelimit: 'text',
  policy_in: 'text',
  policy_out: 'text',
  policy_forward: 'text',
};
