/**
 * Keeps the list in docs/deletion.md complete. `StorageManager.remove` demands a ground through its type. This check
 * covers the code that deletes below that level: snapshots, backups in a datastore, chunks and keys.
 */
import { deletionGrounds } from '@ryokan/server/storage/deletion/grounds.ts';
import type { SourceFile } from './imports.ts';

export const deletionsPage = 'docs/deletion.md';

const serverFolder = 'packages/server/src/';

/** Drivers and the layers that wrap them only carry out what their caller has justified. */
const exempt =
  /^storage\/(?:drivers\/|core\/(?:driver|volumes|operations\/changes)\.ts$)|\/testing\/|\.test\.ts$/;

const deletingCall =
  /\.(?:snapshotDelete|snapshotRollback|removePoint|restorePoint|dropUnfinished|removeLeftover\??\.?|condemn\??\.?)\(|\b(?:dropKey|secretWrites)\(|(?:[dD]river|[dD]atastore|await \S{0,40}driver\(\w+\)\))\??\.remove\(/;
/** Within the datastore code, removing any file or object counts. */
const deletingDatastoreCall = /\b(?:rm|unlink|removeSnapshot)\(|client\.remove\(/;

/** Returns one line for each file that deletes without a row on the page, and for each row without a valid ground. */
export function deletionProblems(files: readonly SourceFile[], page: string): string[] {
  const rows = page.split('\n').flatMap((line) => {
    const [, places = '', , grounds = ''] = line.split('|');
    return places.includes('`') ? [{ places: codeIn(places), grounds: codeIn(grounds) }] : [];
  });
  const places = rows.flatMap((row) => row.places);
  const sources = files.flatMap(({ path, text }) =>
    path.startsWith(serverFolder) ? [{ path: path.slice(serverFolder.length), text }] : [],
  );
  const deletes = ({ path, text }: SourceFile) =>
    !exempt.test(path) &&
    (deletingCall.test(text) || (path.startsWith('storage/datastore/') && deletingDatastoreCall.test(text)));
  const isGround = (ground: string) => deletionGrounds.some((known) => known === ground);
  return [
    ...sources
      .filter((file) => deletes(file) && !places.some((place) => file.path.startsWith(place)))
      .map(({ path }) => `${serverFolder}${path} deletes data; state its ground in ${deletionsPage}`),
    ...places
      .filter((place) => !sources.some(({ path }) => path.startsWith(place)))
      .map((place) => `${deletionsPage}: '${place}' does not exist`),
    ...rows
      .filter(({ grounds }) => grounds.length === 0 || !grounds.every(isGround))
      .map((row) => `${deletionsPage}: '${row.places[0]}' needs a ground: ${deletionGrounds.join(', ')}`),
  ];
}

const codeIn = (cell: string): string[] => [...cell.matchAll(/`([^`]+)`/g)].map(([, code = '']) => code);
