/** Locates the mutes of health findings, and ends those of a guest. `health/mutes.ts` manages the others. */

import { catalog } from '../catalog/catalog.ts';
import { type ConfigStore, update } from '../store.ts';

export const mutesPath = catalog.healthMutes.path();

/** Ends the mutes of a guest's findings. Their IDs contain the VMID, so they would apply to its next guest. */
export async function endGuestMutes(store: ConfigStore, vmid: number, author: string): Promise<void> {
  const others = (text: string | undefined) => {
    const mutes = Object.entries(catalog.healthMutes.parse(text) ?? {});
    const kept = mutes.filter(([, mute]) => mute.subject !== `guest/${vmid}`);
    return kept.length === mutes.length ? undefined : kept;
  };
  if (!others(store.get(mutesPath)?.text)) return;
  const edit = (text: string | undefined) => {
    const kept = others(text);
    return kept ? `${JSON.stringify(Object.fromEntries(kept), null, 1)}\n` : (text ?? null);
  };
  await update(store, mutesPath, edit, { author });
}
