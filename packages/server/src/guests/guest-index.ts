/**
 * In-memory index of guest summaries for lists. It is loaded once from the config store and kept current by a
 * watch. A damaged config produces an entry with `error` set and does not affect other guests.
 */

import { textOf } from '@ryokan/api/errors.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { parseConfigFile } from './core/config/config-file.ts';
import { standbyMarks } from './core/config/standby-mark.ts';
import { type GuestType, parseGuestPath } from './core/guest-store.ts';
import { uidFields } from './core/identity.ts';
import type { GuestSummary } from './core/summary.ts';
import { guestDrivers } from './drivers.ts';

const defaultShares = 1000;

export class GuestIndex {
  private readonly guests = new Map<number, GuestSummary>();

  constructor(
    private readonly store: ConfigStore,
    /** Called after an entry has changed. `summary` is undefined if the guest was removed. */
    onChange: (vmid: number, summary: GuestSummary | undefined, path: string) => void,
  ) {
    for (const doc of store.list('nodes/')) this.put(doc.path, doc.text);
    store.watch('nodes/', (changes) => {
      for (const { path, doc } of changes) {
        const at = parseGuestPath(path);
        if (!at) continue;
        if (doc) this.put(path, doc.text);
        else if (this.guests.get(at.vmid)?.node === at.node) this.guests.delete(at.vmid);
        onChange(at.vmid, this.guests.get(at.vmid), path);
      }
    });
    store.watch('standby-marks/', (changes) => {
      for (const { path } of changes) {
        const guest = this.guests.get(Number(catalog.standbyMark.match(path)?.vmid));
        const standby = guest && standbyRoleOf(store, guest.vmid);
        if (!guest || guest.standby === standby) continue;
        this.guests.set(guest.vmid, { ...guest, standby });
        onChange(guest.vmid, this.guests.get(guest.vmid), path);
      }
    });
  }

  get(vmid: number): GuestSummary | undefined {
    return this.guests.get(vmid);
  }

  all(): IterableIterator<GuestSummary> {
    return this.guests.values();
  }

  get size(): number {
    return this.guests.size;
  }

  private put(path: string, text: string): void {
    const at = parseGuestPath(path);
    if (!at) return;
    const standby = standbyRoleOf(this.store, at.vmid);
    this.guests.set(at.vmid, { ...summarize(path, text, at), ...(standby && { standby }) });
  }
}

function standbyRoleOf(store: ConfigStore, vmid: number): GuestSummary['standby'] {
  const text = store.get(standbyMarks.path(vmid))?.text;
  if (text === undefined) return undefined;
  return standbyMarks.inspect(text).value?.isCopy ? 'copy' : 'original';
}

function summarize(
  path: string,
  text: string,
  at: { type: GuestType; node: string; vmid: number },
): GuestSummary {
  const { config } = guestDrivers[at.type];
  const empty = {
    ...at,
    cpus: 1,
    maxmem: 0,
    maxdisk: 0,
    template: false,
    serial: false,
    agent: false,
    protection: false,
    shares: defaultShares,
  };
  try {
    const { properties } = parseConfigFile(text, path);
    return {
      ...empty,
      ...config.summarize(at.vmid, properties),
      template: properties.template === '1',
      ...uidFields(properties),
      displayName: properties['display-name'],
      ...(properties.stack === '1' ? { isStack: true } : {}),
      tags: properties.tags,
      lock: properties.lock,
      protection: properties.protection === '1',
    };
  } catch (error) {
    return { ...empty, name: config.defaultName(at.vmid), error: textOf(error) };
  }
}
