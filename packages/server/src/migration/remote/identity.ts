/** The tunnel command `identity`, with which a guest keeps its uid in another cluster. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import { identityOf, vmidWithUid } from '../../guests/core/identity.ts';
import type { TunnelValues } from './commands.ts';
import type { RemoteSendContext } from './send-volumes.ts';

/** A target that knows the command lists this feature in its response to the tunnel command `version`. */
export const identityFeature = 'identity';
/** Proxmox VE lists no features. It knows the command from this protocol version on. */
const identityApi = 3;

/**
 * Sends the uid before anything is transferred. If the original is kept, the copy is another guest and gets its own uid.
 * Otherwise each of the two would prune the other's backups on a storage that both clusters use.
 */
export async function offerUid(
  { tunnel, options }: RemoteSendContext,
  properties: ConfigProperties,
  target: { readonly api: number; readonly features: readonly string[] },
): Promise<void> {
  const { uid } = identityOf(properties);
  if (uid === undefined || !options.remove) return;
  if (target.features.includes(identityFeature) || target.api >= identityApi)
    await tunnel.run('identity', { uid, 'allow-new-uid': options.allowNewUid ? 1 : 0 });
}

/** Returns the offered uid. Throws 'state' if a guest of this cluster has it and no new uid is allowed. */
export function acceptUid(store: ConfigStore, { uid, 'allow-new-uid': allowsNew }: TunnelValues): string {
  if (typeof uid !== 'string' || !/^[a-z0-9]{1,64}$/.test(uid))
    throw new Error("failed to handle 'identity' command - 'uid' is invalid");
  const vmid = vmidWithUid(store, uid);
  if (vmid === undefined || allowsNew) return uid;
  throw new RyokanError(
    'state',
    msg`[remote.uidTaken] guest ${vmid} in the target cluster already has the uid '${uid}'. To migrate the guest with a new uid, pass --allow-new-uid 1`,
  );
}
