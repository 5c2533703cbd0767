import { type AnyText, Text, type TextsByProperty, textIn } from '@ryokan/api/text.ts';
import { cachedGuest, guestNameOf } from '../api/guest-names.ts';
import { guestDisplayName } from '../api/rows.ts';
import { type Key, translateIfKnown } from '../i18n/index.ts';

/** Translation keys by task type. Each text takes the ID field of the UPID as a parameter. */
const texts: Readonly<Record<string, Key>> = {
  qmcreate: 'task.qmcreate',
  qmstart: 'task.qmstart',
  qmstop: 'task.qmstop',
  qmshutdown: 'task.qmshutdown',
  qmreboot: 'task.qmreboot',
  qmreset: 'task.qmreset',
  qmsuspend: 'task.qmsuspend',
  qmresume: 'task.qmresume',
  qmdestroy: 'task.qmdestroy',
  qmconfig: 'task.qmconfig',
  resize: 'task.resize',
  qmsnapshot: 'task.qmsnapshot',
  siterelease: 'task.siterelease',
  snapshotjob: 'task.snapshotjob',
  powerjob: 'task.powerjob',
  classapply: 'task.classapply',
  classextend: 'task.classextend',
  classpassword: 'task.classpassword',
  classremove: 'task.classremove',
  classreset: 'task.classreset',
  classshutdown: 'task.classshutdown',
  classstart: 'task.classstart',
  poolprovision: 'task.poolprovision',
  snapshotexpire: 'task.snapshotexpire',
  qmdelsnapshot: 'task.qmdelsnapshot',
  qmrollback: 'task.qmrollback',
  qmclone: 'task.qmclone',
  qmenrollkeys: 'task.qmenrollkeys',
  imgsave: 'task.imgsave',
  qmtemplate: 'task.qmtemplate',
  qmarrive: 'task.qmarrive',
  qmigrate: 'task.qmigrate',
  hastart: 'task.hastart',
  hastop: 'task.hastop',
  hamigrate: 'task.hamigrate',
  bulkstart: 'task.startall',
  bulkshutdown: 'task.stopall',
  bulksuspend: 'task.suspendall',
  bulkmigrate: 'task.migrateall',
  migrateall: 'task.migrateall',
  aptupdate: 'task.aptupdate',
  aptcleanup: 'task.aptcleanup',
  aptupgrade: 'task.aptupgrade',
  clusterupdate: 'task.clusterupdate',
  selftest: 'task.selftest',
  rebalance: 'task.rebalance',
  qmmove: 'task.qmmove',
  qmrescan: 'task.qmrescan',
  vzcreate: 'task.vzcreate',
  vzstart: 'task.vzstart',
  vzstop: 'task.vzstop',
  vzshutdown: 'task.vzshutdown',
  vzreboot: 'task.vzreboot',
  vzsuspend: 'task.vzsuspend',
  vzresume: 'task.vzresume',
  vzdestroy: 'task.vzdestroy',
  vzsnapshot: 'task.vzsnapshot',
  vzdelsnapshot: 'task.vzdelsnapshot',
  vzrollback: 'task.vzrollback',
  vzclone: 'task.vzclone',
  qmtunnel: 'task.qmtunnel',
  vzmtunnel: 'task.vzmtunnel',
  vzmigrate: 'task.vzmigrate',
  vzarrive: 'task.vzarrive',
  replicate: 'task.replicate',
  replicaarrive: 'task.replicaarrive',
  vzrescan: 'task.vzrescan',
  guestupdatecheck: 'task.guestupdatecheck',
  guestupdates: 'task.guestupdates',
  guestcheck: 'task.guestcheck',
  guestupdate: 'task.guestupdate',
  updatejob: 'task.updatejob',
  stackapply: 'task.stackapply',
  stackrestart: 'task.stackrestart',
  vzupdateimage: 'task.vzupdateimage',
  vzfstrim: 'task.vzfstrim',
  vzfsck: 'task.vzfsck',
  vzmount: 'task.vzmount',
  vzumount: 'task.vzumount',
  move_volume: 'task.move_volume',
  buildimage: 'task.buildimage',
  buildtemplate: 'task.buildtemplate',
  'auth-realm-sync': 'task.authRealmSync',
  acmenewcert: 'task.acmenewcert',
  acmerenew: 'task.acmerenew',
  acmerevoke: 'task.acmerevoke',
  acmeregister: 'task.acmeregister',
  acmeupdate: 'task.acmeupdate',
  acmerefresh: 'task.acmerefresh',
  acmedeactivate: 'task.acmedeactivate',
  download: 'task.download',
  launch: 'create.launch',
  aplupdate: 'task.aplupdate',
  ocipull: 'task.ocipull',
  vzdump: 'task.vzdump',
  vzboottest: 'task.vzboottest',
  qmrestore: 'task.qmrestore',
  vzrestore: 'task.vzrestore',
  qmrestoredisk: 'task.qmrestoredisk',
  vzrestoreconfig: 'task.vzrestoreconfig',
  vzrestorefile: 'task.vzrestorefile',
  vzrestorediff: 'task.vzrestorediff',
  vzcopy: 'task.vzcopy',
  vzunpack: 'task.vzunpack',
  vzverify: 'task.vzverify',
  prunebackups: 'task.prunebackups',
  storageupkeep: 'task.storageupkeep',
  imgdel: 'task.imgdel',
  imgcopy: 'task.imgcopy',
  imgreclaim: 'task.imgreclaim',
  guestadopt: 'task.guestadopt',
  imgrecover: 'task.imgrecover',
  trashrestore: 'task.trashrestore',
  trashdelete: 'task.trashdelete',
  imgexport: 'task.imgexport',
  guestimport: 'task.guestimport',
  imgimport: 'task.imgimport',
  upload: 'task.imgcopy',
  vncproxy: 'task.vncproxy',
  vncshell: 'task.vncshell',
  clustercreate: 'task.clustercreate',
  clusterjoin: 'task.clusterjoin',
  restoremissing: 'task.restoremissing',
  standbyfailback: 'task.standbyfailback',
  standbyfailover: 'task.standbyfailover',
  standbyrehearse: 'task.standbyrehearse',
  standbyswitch: 'task.standbyswitch',
  standbyunlock: 'task.standbyunlock',
  standbyupdate: 'task.standbyupdate',
  recoverguests: 'task.recoverguests',
  clusterleave: 'task.clusterleave',
  startall: 'task.startall',
  stopall: 'task.stopall',
  suspendall: 'task.suspendall',
  natbridge: 'task.natbridge',
  natbridgerm: 'task.natbridgerm',
  srvstart: 'task.srvstart',
  srvstop: 'task.srvstop',
  srvrestart: 'task.srvrestart',
  spiceshell: 'task.spiceshell',
  reloadnetworkall: 'task.srvreload',
  srvreload: 'task.srvreload',
  netpin: 'task.netpin',
  diskinit: 'task.diskinit',
  diskreplace: 'task.diskreplace',
  wipedisk: 'task.wipedisk',
  dircreate: 'task.dircreate',
  dirremove: 'task.dirremove',
  lvmcreate: 'task.lvmcreate',
  lvmremove: 'task.lvmremove',
  nvmedisconnect: 'task.nvmedisconnect',
  sanrescan: 'task.sanrescan',
  sansetup: 'task.sansetup',
  sangrow: 'task.sangrow',
  sanreserve: 'task.sanreserve',
  lvmthincreate: 'task.lvmthincreate',
  lvmthinremove: 'task.lvmthinremove',
  zfscreate: 'task.zfscreate',
  zfsremove: 'task.zfsremove',
  cephinstall: 'task.cephinstall',
  cephsetup: 'task.cephsetup',
  cephpurge: 'task.cephpurge',
  cephsetflags: 'task.cephsetflags',
  cephcreateosd: 'task.cephcreateosd',
  cephdestroyosd: 'task.cephdestroyosd',
  cephreplaceosd: 'task.cephreplaceosd',
  cephcreatepool: 'task.cephcreatepool',
  cephsetpool: 'task.cephsetpool',
  cephdestroypool: 'task.cephdestroypool',
  cephfscreate: 'task.cephfscreate',
  cephdestroyfs: 'task.cephdestroyfs',
  cephcreatemon: 'task.cephcreatemon',
  cephdestroymon: 'task.cephdestroymon',
  cephcreatemgr: 'task.cephcreatemgr',
  cephdestroymgr: 'task.cephdestroymgr',
  cephcreatemds: 'task.cephcreatemds',
  cephdestroymds: 'task.cephdestroymds',
};

/** Tasks that exist for both VMs and containers. Their texts take the spelling of the guest, not its VMID. */
const tasksOfAnyGuest = new Set(['hastart', 'hastop', 'hamigrate', 'resize', 'vncproxy', 'vzdump']);

/** Tasks whose texts follow the spelling of the guest. */
const tasksAfterGuest = new Set([
  'vzboottest',
  'qmrestoredisk',
  'vzrestoreconfig',
  'vzrestorefile',
  'vzrestorediff',
]);

/**
 * Returns a human-readable description of a task, such as `VM 100 – Start`. Use `withName` only for current
 * tasks, because the VMID of an older task may belong to another guest by now.
 */
export function describeTask(type: string, id: string, withName = false): string {
  // Reloading a service has the same task type as applying the network configuration.
  const isServiceReload = type === 'srvreload' && id !== '' && id !== 'networking';
  const typeKey = type === 'vzdump' && /^$|[,; ]/.test(id) ? 'task.vzdumpMany' : texts[type];
  const key = isServiceReload ? 'task.serviceReload' : typeKey;
  const text = key && translateIfKnown(key, { id: subjectOf(type, id, withName) });
  if (text && id && tasksAfterGuest.has(type)) return `${guestNameOf(id, withName)} – ${text}`;
  return text ?? (id ? `${type} ${id}` : type);
}

function subjectOf(type: string, id: string, withName: boolean): string {
  if (tasksOfAnyGuest.has(type)) return guestNameOf(id, withName);
  const guest = withName && /^(qm|vz|move_volume)/.test(type) ? cachedGuest(Number(id)) : undefined;
  // The texts of these tasks start with `VM` or `CT`.
  return guest ? guestDisplayName(guest).replace(/^\w+ /, '') : id;
}

/** A task without a VMID, such as a job, can have worked on any guest. */
export const mayConcern = ({ id }: { id: string }, vmid: number): boolean =>
  id === String(vmid) || !/^\d+$/.test(id);

const warningMark = 'WARN: ';

export interface LogLine {
  readonly t: string;
  readonly texts?: TextsByProperty | undefined;
}

/** Extracts the warnings from the lines of a task log, in order. */
export function warningsIn(lines: readonly LogLine[]): AnyText[] {
  return lines
    .filter(({ t }) => t.startsWith(warningMark))
    .map((line) => {
      const text = textIn(line, 't');
      const warning = text instanceof Text ? text.values[0] : undefined;
      return warning instanceof Text ? warning : line.t.slice(warningMark.length);
    });
}
