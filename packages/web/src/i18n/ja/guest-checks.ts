/** Findings and remedies that the dialogs of a guest show before they are submitted. */
export const guestChecks = {
  'check.cloneHere': '{{node}} にクローン',
  'check.cloneNotShared':
    'ストレージ {{storage}} は共有されていません。別のノードにクローンするには共有ストレージが必要です。',
  'check.discEjected': '{{name}} は {{node}} にしかないため、先に {{key}} から取り出します。',
  'check.discStays': '{{name}} は {{node}} にしかありません。先にメディアを取り出す必要があります。',
  'check.ejectAndMigrate': '取り出してマイグレーション',
  'check.lowMemory': '{{node}} の空きメモリは {{free}} ですが、ゲストは最大 {{size}} を使用します。',
  'check.lowSpace': '最大 {{size}} のデータに対して、空き容量は {{free}} です。',
  'check.nodeOffline': '{{node}}: オフライン',
  'check.openHardware': 'ハードウェアを表示',
  'check.openResources': 'リソースを表示',
  'check.openSnapshots': 'スナップショットを表示',
  'check.openStorages': 'ストレージの設定を表示',
  'check.storageNotOnNode': 'ストレージ {{storage}} は {{node}} では利用できません。',
  'check.useStorage': '{{storage}} を使用',
} as const;
