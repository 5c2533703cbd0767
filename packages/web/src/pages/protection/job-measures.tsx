/** The measures that schedule backups, boot tests and snapshots. */
import { backupJobCreate } from '@ryokan/api/methods/backup/backup-jobs.ts';
import { snapshotJobCreate } from '@ryokan/api/methods/guests/snapshot-jobs.ts';
import { storageList } from '@ryokan/api/methods/storage/storage.ts';
import { proposedRetention } from '@ryokan/api/retention.ts';
import { useState } from 'react';
import { useResources } from '../../api/hooks.ts';
import { canOnGuest, useCan } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { useChoice } from '../../forms/core/shown-state.ts';
import { SelectField } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';
import { useScheduleWords } from '../../util/use-schedule-words.ts';
import { addToJob, requestToAdd } from '../datacenter/backup/add-to-job.ts';
import { backupStoragesIn, holdsDisks, nodesToAsk } from '../datacenter/backup/backup-storages.ts';
import type { BackupJob } from '../datacenter/backup/guest-selection.ts';
import {
  changeToInclude,
  isScheduled,
  matchingGuests,
  selectionOf,
} from '../datacenter/backup/guest-selection.ts';
import { retentionOf } from '../datacenter/backup/retention-fields.tsx';
import { RetentionPreview, useRetentionProposal } from '../datacenter/backup/retention-preview.tsx';
import { SpaceEstimate } from '../datacenter/backup/space-estimate.tsx';
import { type Measure, useMeasure } from './measure.tsx';
import type { GuestRow } from './protection-rows.ts';

const backupSchedule = '22:00';

/** For *Protect all*, the guests that exist now. New jobs then also cover the guests that are created later. */
type AllGuests = readonly GuestRow[] | undefined;

function jobFor(guests: readonly GuestRow[], schedule: string, all: AllGuests) {
  const listOf = (rows: readonly GuestRow[]) => rows.map(({ vmid }) => vmid).join(',');
  if (!all) return { vmid: listOf(guests), schedule };
  return {
    all: true,
    exclude: listOf(all.filter((guest) => !guests.includes(guest))) || undefined,
    schedule,
  };
}

export function useBackupMeasure(
  rows: readonly GuestRow[],
  jobs: readonly BackupJob[],
  all: AllGuests,
): Measure & { storage: string } {
  const t = useT();
  const can = useCan();
  const inWords = useScheduleWords();
  const gaps = rows.filter(({ backup }) => !backup?.jobs?.length);
  const storages = backupStoragesIn(useResources().rows)
    .filter(
      ({ storage, isAvailable }) => isAvailable && can(`/storage/${storage}`, 'Datastore.AllocateSpace'),
    )
    .filter(({ nodes }) => gaps.some(({ node }) => nodes.includes(node)));
  // A job in another mode would interrupt the guests that are added to it.
  const liveJobs = jobs.filter(({ mode = 'snapshot', vmid }) => mode === 'snapshot' && !(all && vmid));
  const choices = storages.flatMap((place) =>
    [
      ...liveJobs.filter((job) => job.storage === place.storage && changeToInclude(job, ...gaps)),
      undefined,
    ].map((job) => ({
      value: job?.id ?? `+${place.storage}`,
      label: [
        job ? job.comment : t('backupJob.new'),
        inWords(job ? job.schedule : backupSchedule),
        place.storage,
      ]
        .filter(Boolean)
        .join(' · '),
      job,
      place,
    })),
  );
  const [choice, setChoice] = useChoice(choices.map(({ value }) => value));
  const { job, place } = choices.find(({ value }) => value === choice) ?? {};
  const { guests, viewWith } = useMeasure(
    'backup',
    ['protection.backup', 'protect.backupAbout'],
    gaps,
    (guest) => {
      if (!guest.backup?.jobs) return 'protect.unknown';
      if (!canOnGuest(can, guest, 'VM.Backup')) return 'reason.noPermission';
      return place?.nodes.includes(guest.node) ? undefined : 'backup.noActiveStorage';
    },
  );
  const storage = place?.storage ?? '';
  const nodes = place ? nodesToAsk(place) : [];
  const definition = useCall(storageList, {}).data?.find((entry) => entry.storage === storage);
  const proposes = useRetentionProposal(job ? undefined : definition, nodes, guests) === 'apply';
  const saved = Object.entries(job?.['prune-backups'] ?? {}).map(
    ([rule, count]) => `${rule}=${Number(count)}`,
  );
  const retention = proposes ? retentionOf(proposedRetention) : saved.join(',');
  return {
    guests,
    storage,
    view: viewWith(
      <>
        <SelectField
          id="job"
          label={t('backupJob.job')}
          help={proposes ? t('protect.retention') : undefined}
          warning={place && holdsDisks(place) ? t('backupJob.localStorage') : undefined}
          value={choice}
          onChange={setChoice}
          choices={choices}
        />
        <RetentionPreview
          nodes={nodes}
          storage={storage}
          retention={retention}
          definition={definition}
          job={job}
          guests={guests}
        />
        {definition ? <SpaceEstimate storage={definition} retention={retention} guests={guests} /> : null}
      </>,
    ),
    jobs: [
      job
        ? requestToAdd(job, guests)
        : requestOf(backupJobCreate, {
            ...jobFor(guests, backupSchedule, all),
            storage,
            mode: 'snapshot',
            'prune-backups': retention || undefined,
          }),
    ],
    sendJobs: job && (() => addToJob(job.id, guests)),
  };
}

/** Adds jobs that only test, so that the other guests of an existing job are not affected. */
export function useTestMeasure(
  rows: readonly GuestRow[],
  jobs: readonly BackupJob[],
  planned: ReturnType<typeof useBackupMeasure>,
  all: AllGuests,
): Measure {
  const can = useCan();
  const tested = new Set(
    jobs
      .filter((job) => isScheduled(job) && job['boot-test'] === 'all')
      .flatMap((job) =>
        matchingGuests(selectionOf(job), rows).filter(({ node }) => node === (job.node ?? node)),
      ),
  );
  const storageOf = (guest: GuestRow) =>
    planned.guests.includes(guest)
      ? planned.storage
      : jobs.find(({ id, storage }) => storage && guest.backup?.jobs?.includes(id))?.storage;
  const gaps = rows.filter((guest) => !tested.has(guest));
  const { guests, viewWith } = useMeasure('test', ['bootTest.start', 'protect.testAbout'], gaps, (guest) => {
    if (!guest.backup) return 'protect.unknown';
    if (!storageOf(guest)) return 'protection.testNeedsBackup';
    return canOnGuest(can, guest, 'VM.Backup') &&
      can(`/storage/${storageOf(guest)}`, 'Datastore.AllocateSpace')
      ? undefined
      : 'reason.noPermission';
  });
  return {
    guests,
    view: viewWith(),
    jobs: [...new Set(guests.map(storageOf))].map((storage) => {
      const members = guests.filter((guest) => storageOf(guest) === storage);
      return requestOf(backupJobCreate, {
        ...jobFor(members, 'sun 4:00', members.length === guests.length ? all : undefined),
        storage,
        'boot-test': 'all',
        'test-only': true,
      });
    }),
  };
}

export function useSnapshotMeasure(rows: readonly GuestRow[], all: AllGuests): Measure {
  const t = useT();
  const can = useCan();
  const gaps = rows.filter(({ facts }) => !facts?.scheduled);
  const { guests, viewWith } = useMeasure(
    'snapshot',
    ['bulk.snapshot', 'protect.snapshotAbout'],
    gaps,
    (guest) => {
      if (!guest.facts) return 'protect.unknown';
      if (guest.facts.limits.includes('unsupported')) return 'protect.noSnapshots';
      if (guest.facts.limits.includes('migration')) return 'protect.blocksMigration';
      return canOnGuest(can, guest, 'VM.Snapshot') ? undefined : 'reason.noPermission';
    },
  );
  const [id] = useState(() => `protect-${Date.now().toString(36)}`);
  const isOnZfs = guests.some(({ facts }) => facts?.limits.includes('rollback'));
  return {
    guests,
    view: viewWith(),
    checks: isOnZfs ? [{ state: 'warning', text: t('bulk.onlyNewest') }] : [],
    jobs: [
      requestOf(snapshotJobCreate, {
        ...jobFor(guests, '*/6:00', all),
        id,
        retention: 'keep-last=4,keep-daily=3',
      }),
    ],
  };
}
