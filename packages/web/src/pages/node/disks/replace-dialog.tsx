/** Guides through the replacement of a disk of a mirror or ZFS pool. */
import {
  disksMembers,
  disksReplace,
  disksReplacePlan,
} from '@ryokan/api/methods/storage/disk-replacement.ts';
import { disksList } from '@ryokan/api/methods/storage/disks.ts';
import { textsIn } from '@ryokan/api/text.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { describeError } from '../../../components/feedback/error-notice.tsx';
import { useChoice } from '../../../forms/core/shown-state.ts';
import { SelectField } from '../../../forms/fields.tsx';
import { type Check, FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';

const stateLabels = {
  unbootable: 'disks.member.unbootable',
  missing: 'disks.member.missing',
  failed: 'disks.member.failed',
  errors: 'disks.member.errors',
  rebuilding: 'disks.member.rebuilding',
  ok: 'disks.member.ok',
  spare: 'disks.member.spare',
} as const;

/** The most urgent state comes first, so that its member is preselected. */
const urgency = Object.keys(stateLabels);
const listed = (...parts: (string | undefined)[]) => parts.filter(Boolean).join(', ');

export function ReplaceDialog({ node, onClose }: { node: string; onClose: () => void }) {
  const t = useT();
  const format = useFormat();
  const memberQuery = useCall(disksMembers, { node }, { staleTime: 0 });
  const diskQuery = useCall(disksList, { node, type: 'unused', skipsmart: true }, { staleTime: 0 });
  const members = [...(memberQuery.data ?? [])].sort(
    (a, b) => urgency.indexOf(a.state) - urgency.indexOf(b.state),
  );
  const [member, setMember] = useChoice(members.map((row) => row.member));
  const old = members.find((row) => row.member === member);
  const isUnfinished = old?.state === 'rebuilding' || old?.state === 'unbootable';
  const disks = [
    ...(isUnfinished && old?.disk
      ? [{ value: old.disk, label: t('disks.complete', { disk: old.disk }) }]
      : []),
    ...(diskQuery.data ?? [])
      .filter(({ used }) => used === undefined)
      .map(({ devpath, size, model, serial }) => ({
        value: devpath,
        label: listed(devpath, format.bytes(size), model, serial),
      })),
  ];
  const [disk, setDisk] = useChoice(disks.map(({ value }) => value));
  const ready = member !== '' && disk !== '';
  const plan = useCall(disksReplacePlan, { node, member, disk }, { enabled: ready, staleTime: 0 });
  const checking = [memberQuery, diskQuery, plan].some(({ isFetching }) => isFetching);
  const error = memberQuery.error ?? diskQuery.error ?? plan.error;
  const lines = (key: 'steps' | 'warnings') =>
    plan.data && !error ? textsIn(plan.data, key).map((text) => localized(text)) : [];
  const checks = lines('warnings').map((text): Check => ({ state: 'warning', text }));
  if (error) checks.push({ state: 'error', text: describeError(error, t).text });
  else if (!ready && !checking)
    checks.push({ state: 'error', text: t(old ? 'disks.noEmptyDisk' : 'disks.noArrays') });
  return (
    <FormDialog
      title={t('disks.replace')}
      submit={t('disks.replace')}
      failed=""
      ready={ready}
      checks={checks}
      checking={checking}
      onClose={onClose}
      request={requestOf(disksReplace, { node, member, disk })}
    >
      <SelectField
        id="replace-member"
        label={t('disks.oldDisk')}
        value={member}
        onChange={setMember}
        choices={members.map((row) => ({
          value: row.member,
          label: `${row.system ? t('disks.systemMirror') : row.array}: ${listed(t(stateLabels[row.state]), row.disk, row.label)}`,
        }))}
      />
      <SelectField
        id="replace-disk"
        label={t('disks.newDisk')}
        help={t('disks.newDiskHelp')}
        value={disk}
        onChange={setDisk}
        choices={disks}
      />
      <ol>
        {lines('steps').map((step, index) => (
          <li key={step}>{`${index + 1}. ${step}`}</li>
        ))}
      </ol>
    </FormDialog>
  );
}
