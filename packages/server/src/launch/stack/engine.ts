/** Gives Docker in a stack the node's proxy, mirrors and certificates, but never a password. */

import { join } from 'node:path';
import { overlaps, parseNetwork, scopeOf } from '@ryokan/api/ip-address.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { putFiles, runScript, type Stack } from '../../guests/stack/commands.ts';
import { stackUnit, stateFolder } from '../../guests/stack/layout.ts';
import { readDirOrEmpty, readTextIfPresent } from '../../host/files.ts';
import { inspectJson } from '../../host/records/json-record.ts';
import { routes } from '../../network/bridge.ts';
import { readRunningOrPending } from '../../network/sdn/config/documents.ts';
import { isLocalRegistry, listRegistries } from '../../storage/sources/oci/registries.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { deadline } from '../../util/deadline.ts';

import {
  addressPools,
  bootFiles,
  defaultEngineSettings,
  engineSettingsFile,
  type Settings,
  settingsText,
} from './engine-files.ts';

/** Also covers the first boot of a VM without KVM. */
export const bootTimeout = deadline(600_000, 'cpu');

/** Returns the networks that the node or its guests use. */
export async function localNetworks({ store }: GuestServices): Promise<string[]> {
  const servers = [...(readTextIfPresent('/etc/resolv.conf') ?? '').matchAll(/^nameserver[ \t]+(\S+)/gm)].map(
    ([, server = '']) => server,
  );
  const subnets = readRunningOrPending(store).subnets.map(({ cidr }) => cidr);
  // A VPN replaces the default route with two halves.
  const routed = (await routes()).map(({ destination }) => destination).filter((to) => !/\/[0-7]$/.test(to));
  return [...routed, ...subnets, ...servers];
}

export function findOverlap(cidr: string, networks: readonly string[]): string | undefined {
  const wanted = parseNetwork(cidr);
  return networks.find((text) => {
    const other = parseNetwork(text);
    return wanted && other && overlaps(wanted, other);
  });
}

/** Returns the node's proxy if a guest may know it and can reach it. */
export function proxyForGuests({ store }: GuestServices): string | undefined {
  const proxy = datacenterOption(store, 'http_proxy');
  if (!proxy || !URL.canParse(proxy)) return undefined;
  const { username, password, hostname } = new URL(proxy);
  const isLocal = hostname === 'localhost' || scopeOf(hostname.replace(/[[\]]/g, '')) === 'loopback';
  return username || password || isLocal ? undefined : proxy;
}

/** Returns the mirrors of Docker Hub in a containers-registries.conf(5), which the node's own pulls follow. */
export function hubMirrorsIn(text: string): { location: string; isInsecure: boolean }[] {
  const field = (table: string, key: string) =>
    new RegExp(`^\\s*${key}\\s*=\\s*["']?([^"'\\s#]+)`, 'm').exec(table)?.[1];
  return text.split(/^[ \t]*\[\[registry\]\]/m).flatMap((entry) => {
    const [own = '', ...mirrors] = entry.split(/^[ \t]*\[\[registry\.mirror\]\]/m);
    if ((field(own, 'prefix') ?? field(own, 'location')) !== 'docker.io') return [];
    return [...mirrors, own].flatMap((table) => {
      const location = field(table, 'location') ?? 'docker.io';
      return /(?:^|\.)docker\.io$/.test(location)
        ? []
        : { location, isInsecure: field(table, 'insecure') === 'true' };
    });
  });
}

export function hubMirrors() {
  const folder = '/etc/containers/registries.conf.d';
  const dropIns = readDirOrEmpty(folder).filter((name) => name.endsWith('.conf'));
  return ['/etc/containers/registries.conf', ...dropIns.sort().map((name) => join(folder, name))].flatMap(
    (path) => hubMirrorsIn(readTextIfPresent(path) ?? ''),
  );
}

/** Docker takes no mirror with a path, and a guest does not reach the node's loopback. */
export const isMirrorForGuests = ({ location }: { location: string }): boolean =>
  !location.includes('/') && !isLocalRegistry(location);

async function nodeSettings(services: GuestServices): Promise<Settings> {
  const networks = await localNetworks(services);
  const base = addressPools.find((pool) => !findOverlap(pool, networks)) ?? addressPools[0];
  const proxy = proxyForGuests(services);
  const mirrors = hubMirrors().filter(isMirrorForGuests);
  const insecure = [
    ...listRegistries(services.store).flatMap(({ registry, insecure }) => (insecure ? registry : [])),
    ...mirrors.flatMap(({ location, isInsecure }) => (isInsecure ? location : [])),
  ];
  const urls = mirrors.map(({ location, isInsecure }) => `${isInsecure ? 'http' : 'https'}://${location}`);
  return {
    ...defaultEngineSettings,
    'default-address-pools': [{ base, size: 24 }],
    ...(proxy ? { proxies: { 'http-proxy': proxy, 'https-proxy': proxy, 'no-proxy': 'localhost' } } : {}),
    ...(urls.length > 0 ? { 'registry-mirrors': urls } : {}),
    ...(insecure.length > 0 ? { 'insecure-registries': [...new Set(insecure)] } : {}),
  };
}

const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

/** Updates the settings that still have the value which the node gave them. The user's changes stay. */
export function mergeSettings(present: Settings, given: Settings, wanted: Settings): Settings {
  const followed = Object.keys({ ...given, ...wanted }).filter((key) => isSame(present[key], given[key]));
  return { ...present, ...Object.fromEntries(followed.map((key) => [key, wanted[key]])) };
}

/** Docker applies these lists on a reload. It keeps the old value of one that is missing from the file. */
const reloadableLists = ['insecure-registries', 'registry-mirrors'];

/** A reload only sends a signal, so this waits up to 10 seconds for Docker's event. */
const reloadScript = `since=$(date +%s.%N); systemctl reload docker
for attempt in $(seq 100); do
  [ -z "$(docker events --since $since --until $(date +%s.%N) --filter event=reload)" ] || break
  sleep 0.1
done`;

/** Makes a running Docker use its changed settings, without stopping a container. */
async function activateSettings(stack: Stack, changed: readonly string[], task: TaskContext): Promise<void> {
  const state = `! pidof dockerd >/dev/null || docker info -f '{{.LiveRestoreEnabled}} {{.ContainersRunning}}' || echo true 0`;
  const [hasLiveRestore, running] = (await runScript(stack, state)).trim().split(/\s+/).slice(-2);
  if (running === undefined) return;
  const names = changed.filter((key) => !reloadableLists.includes(key)).join(', ');
  if (names !== '' && (hasLiveRestore === 'true' || running === '0')) {
    if (running !== '0')
      task.log(
        msg`[stack.restartingDocker] restarting Docker, because the node's settings have changed (${names}). The services keep running, but their connections can be interrupted`,
      );
    await runScript(stack, 'systemctl restart docker');
    return;
  }
  if (names !== '')
    task.warn(
      msg`[stack.dockerNeedsRestart] Docker uses the node's new settings (${names}) only after 'ryokan restart ${stack.vmid}'. Without live-restore, a restart of Docker stops the services.`,
    );
  await runScript(stack, reloadScript);
}

/** Does not wait for Docker, which reads the settings itself if the guest is still booting. */
export async function configureEngine(stack: Stack, task: TaskContext): Promise<void> {
  const { services } = stack;
  const givenFile = `${stateFolder}/engine.json`;
  const read = `for file; do [ ! -f "$file" ] || cat "$file"; printf '\\0'; done`;
  const texts = (await runScript(stack, read, [`/${engineSettingsFile}`, givenFile])).split('\0');
  const [present, given] = texts.map((text) => inspectJson<Settings>(Type.Object({}), text || '{}').value);
  const emptied = reloadableLists.filter((key) => given?.[key] !== undefined).map((key) => [key, []]);
  const wanted = { ...Object.fromEntries(emptied), ...(await nodeSettings(services)) };
  const before = texts[1] ? given : texts[0] ? defaultEngineSettings : {};
  const merged = present && before && mergeSettings(present, before, wanted);
  const changed = Object.keys(merged ?? {}).filter((key) => !isSame(merged?.[key], present?.[key]));
  const files = {
    ...bootFiles,
    ...(merged && changed.length > 0 ? { [engineSettingsFile]: settingsText(merged) } : {}),
    [givenFile.slice(1)]: settingsText(wanted),
    ...Object.fromEntries(
      listRegistries(services.store).flatMap(({ registry, ca }) =>
        ca ? [[`etc/docker/certs.d/${registry}/ca.crt`, ca]] : [],
      ),
    ),
  };
  const entries = Object.entries<string>(files).map(([path, content]) => ({
    path,
    content,
    mode: content.startsWith('#!') ? 0o755 : 0o644,
  }));
  await putFiles(stack, '/', entries);
  if (changed.length > 0) await activateSettings(stack, changed, task);
}

/** Waits for the boot of the guest. */
export async function waitForEngine(stack: Stack): Promise<void> {
  const script = `until [ -S /run/systemd/private ]; do sleep 0.1; done
systemctl is-enabled --quiet ${stackUnit} || systemctl enable --quiet ${stackUnit} docker
systemctl start docker ${stackUnit}`;
  await runScript(stack, script, [], { timeout: bootTimeout });
}
