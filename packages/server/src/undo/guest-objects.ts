/** The config and the port forwards of a guest as objects. */
import { formatNodePort, formatPortSpan } from '@ryokan/api/display/port-span.ts';
import { lxcConfigSet } from '@ryokan/api/methods/lxc/lxc.ts';
import { portForwardAdd, portForwardRemove } from '@ryokan/api/methods/network/guest-network.ts';
import { qemuConfigSet } from '@ryokan/api/methods/qemu/qemu.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { withPending } from '../guests/core/config/config-change.ts';
import { salvageConfigFile } from '../guests/core/config/config-file.ts';
import { type GuestType, guestLabel, guestOwner, salvageGuest } from '../guests/core/guest-store.ts';
import {
  type ConfigObject,
  type ConfigObjects,
  fieldsOf,
  request,
  setAndDelete,
  type UndoRequest,
} from './objects.ts';

export interface GuestPlace {
  readonly type: GuestType;
  readonly node: string;
  readonly vmid: number;
}

/** Unused disks follow from attaching and detaching. Removing such a key would delete the volume. */
const derivedKey = /^(?:unused\d+|lock)$/;

/** A pending value counts as the value, so a change is the same place before and after the guest's next start. */
export function guestConfigObjects(
  { type, node, vmid }: GuestPlace,
  text: string,
  digest?: string,
): ConfigObjects {
  const method = type === 'qemu' ? qemuConfigSet : lxcConfigSet;
  const { properties, pending } = salvageConfigFile(text).file;
  const settings = Object.entries(withPending(properties, pending)).filter(
    ([key]) => Object.hasOwn(method.params.properties, key) && !derivedKey.test(key),
  );
  const name = properties.name ?? properties.hostname;
  const config: ConfigObject = {
    label: `${guestLabel(type)} ${vmid}${name === undefined ? '' : ` (${name})`}`,
    fields: Object.fromEntries(settings),
    vmid,
    update: (change) => request(method, { ...setAndDelete(change), node, vmid, digest }),
  };
  return new Map([[`guest/${vmid}`, config]]);
}

export function unusedVolumes(store: ConfigStore, vmid: number | undefined): string[] {
  const owner = vmid === undefined ? undefined : guestOwner(store, vmid);
  if (vmid === undefined || !owner) return [];
  const { properties } = salvageGuest(store, owner.type, owner.node, vmid).file;
  return Object.entries(properties).flatMap(([key, volid]) => (key.startsWith('unused') ? [volid] : []));
}

/** Replaces the volume IDs in the disk options of a request. */
export function withVolume({ method, params }: UndoRequest, names: ReadonlyMap<string, string>): UndoRequest {
  const renamed = (value: unknown) =>
    typeof value === 'string' ? value.replace(/^[^,]+/, (volid) => names.get(volid) ?? volid) : value;
  const entries = Object.entries(params).map(([key, value]) => [key, renamed(value)]);
  return { method, params: Object.fromEntries(entries) };
}

export function portForwardObjects({ node: owner, vmid }: GuestPlace, text: string): ConfigObjects {
  const { forwards = [] } = catalog.portForwards.inspect(text).value ?? {};
  return new Map(
    forwards.map(({ proto, port, guestPort, count, nodeAddress, follows, node: origin }) => {
      const node = follows ? owner : origin;
      const place = { node, proto, port, ...(nodeAddress ? { 'node-address': nodeAddress } : {}) };
      const guestPorts = count ? formatPortSpan({ port: guestPort, count }) : guestPort;
      const add = () => request(portForwardAdd, { ...place, vmid, 'guest-port': guestPorts });
      const ports = formatNodePort({ proto, port, count, nodeAddress });
      const forward: ConfigObject = {
        label: msg`[undo.portForward] the forward of port ${ports} to guest ${vmid}`,
        fields: fieldsOf({ guestPort: guestPorts }),
        vmid,
        create: add,
        update: ({ target }) =>
          request(portForwardAdd, { ...add()[0]?.params, 'guest-port': target.guestPort }),
        remove: () => request(portForwardRemove, place),
      };
      return [`forward/${vmid}/${node}/${proto}/${port}${nodeAddress ? `/${nodeAddress}` : ''}`, forward];
    }),
  );
}
