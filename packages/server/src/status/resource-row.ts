/** A row of the resource table. */
import type { Resource } from '@ryokan/api/schema/resource.ts';
import type { Static } from '@ryokan/api/schema/types.ts';

export type ResourceRow = Static<typeof Resource>;
