/** Launches guests from an image: first the form, then the login commands. The URL keeps the result across a reload. */

import { launchOptions } from '@ryokan/api/methods/guests/launch.ts';
import { useSearchParams } from 'react-router';
import { useOnlineNodeNames } from '../../api/hooks.ts';
import { useCall } from '../../api/query.ts';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { useChoice } from '../../forms/core/shown-state.ts';
import { useLeave } from '../../util/use-leave.ts';
import CreatePage from '../create/create-page.tsx';
import { keyFileOf } from './key-pair.ts';
import { LaunchForm } from './launch-form.tsx';
import { LaunchResult } from './launch-result.tsx';

export default function LaunchPage() {
  const leave = useLeave();
  const [search, setSearch] = useSearchParams();
  // The parameter `task` would open the task log on top of the result.
  const upid = search.get('result');
  const nodes = useOnlineNodeNames();
  const [node, setNode] = useChoice(nodes, search.get('node') ?? undefined);
  // With `everyMs`, the form and its input stay while the options of another node load.
  const options = useCall(
    launchOptions,
    { node },
    { enabled: node !== '' && !upid, everyMs: 0, staleTime: 0 },
  );
  return (
    <>
      {upid || options.data ? <CreatePage /> : null}
      {upid ? (
        <LaunchResult upid={upid} keyFile={keyFileOf(search.get('key') ?? '')} />
      ) : (
        <Loaded answer={options}>
          {(data) => (
            <LaunchForm
              options={data}
              isLoading={options.isPlaceholderData}
              nodes={nodes}
              node={node}
              onNode={setNode}
              onLaunched={(result, key) => setSearch({ result, ...(key ? { key } : {}) }, { replace: true })}
              onClose={leave}
            />
          )}
        </Loaded>
      )}
    </>
  );
}
