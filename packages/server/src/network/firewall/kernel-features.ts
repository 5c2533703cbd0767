/**
 * Detects the kernel's nftables features for bridges with `nft --check`, which loads the required modules but
 * changes no rules.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../host/process/exec.ts';
import type { BridgeFeatures } from './compile-guest.ts';

const chain = (statement: string) =>
  `table bridge ryokan_probe {\n chain c {\n type filter hook prerouting priority 10\n ${statement}\n }\n}\n`;

/** Returns true if nft accepts the script in this process's network namespace. */
export async function nftAccepts(text: string): Promise<boolean> {
  const { code } = await run('nft', ['--check', '-f', '-'], { input: text, okCodes: [0, 1] });
  return code === 0;
}

/**
 * Probes for bridge connection tracking and reject support. Debian's kernel provides them as the modules
 * nf_conntrack_bridge and nft_reject_bridge.
 */
export async function firewallFeatures(accepts = nftAccepts): Promise<BridgeFeatures> {
  return {
    tracking: (await accepts(chain('ct state established accept'))) ? 'bridge' : 'marks',
    reject: await accepts(chain('reject')),
  };
}

/** Returns true if the bridge family can filter VNets, which needs nft_meta_bridge. Otherwise enables br_netfilter. */
export async function prepareVnetFilter({ tracking }: BridgeFeatures): Promise<boolean> {
  if (tracking === 'bridge' && (await nftAccepts(chain('meta ibrname "probe" accept')))) return true;
  await prepareMarks();
  return false;
}

const bridgeNetfilterSysctls = ['iptables', 'ip6tables'].map(
  (name) => `/proc/sys/net/bridge/bridge-nf-call-${name}`,
);

/**
 * Enables br_netfilter, so that bridged packets pass the IP hooks, where established connections are marked.
 * Rejects with RyokanError 'unsupported' if the kernel has neither br_netfilter nor bridge connection
 * tracking.
 */
export async function prepareMarks(): Promise<void> {
  if (!bridgeNetfilterSysctls.every(existsSync)) {
    await run('modprobe', ['br_netfilter'], { okCodes: [0, 1] }).catch(() => undefined);
  }
  for (const file of bridgeNetfilterSysctls) {
    if (!existsSync(file)) {
      throw new RyokanError(
        'unsupported',
        msg`[firewall.noConnectionTracking] the kernel cannot track connections of guests. It needs the module nf_conntrack_bridge or br_netfilter`,
      );
    }
    if (readFileSync(file, 'utf8').trim() !== '1') writeFileSync(file, '1');
  }
}
