import { RyokanError } from '@ryokan/api/errors.ts';

/** The cluster's config store was unreachable. The code 'unavailable' alone could also come from a storage. */
export class NoQuorumError extends RyokanError {}
