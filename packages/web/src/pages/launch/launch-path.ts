import { launchOptions } from '@ryokan/api/methods/guests/launch.ts';
import { useCall } from '../../api/query.ts';

/** Returns a function that finds the launch form for a volume ID or a template's VMID, if the user can launch it. */
export function useLaunchPath(
  node: string,
  enabled: boolean,
): (source: string | number) => string | undefined {
  const { data } = useCall(launchOptions, { node }, { enabled });
  return (source) => {
    const offer = data?.images.find(({ image, volid, vmid }) =>
      [image, volid, vmid?.toString()].includes(String(source)),
    );
    return offer && `/create/launch?${new URLSearchParams({ node, image: `${offer.type}/${offer.image}` })}`;
  };
}
