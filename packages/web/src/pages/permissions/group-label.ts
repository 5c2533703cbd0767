import { groupList } from '@ryokan/api/methods/access/access.ts';
import { isMappedGroupId } from '@ryokan/api/schema/formats.ts';
import { useCall } from '../../api/query.ts';

/** Returns a function that adds the directory's name to the ID of a mapped group. Other IDs are unchanged. */
export function useGroupLabel(): (id: string) => string {
  const { data: groups = [] } = useCall(groupList, {});
  return (id) => {
    const name = isMappedGroupId(id) && groups.find(({ groupid }) => groupid === id)?.comment;
    return name ? `${name} (${id})` : id;
  };
}
